// Seata's serializer "protobuf" (codec 2). A body consists of the length and the full name of its message, then the
// message in protobuf.
// This file encodes and decodes; the messages are defined in wire/serializers/protobuf-messages.ts. Nested fields in
// protobuf are flat in our messages.
import protobuf from 'protobufjs/minimal.js'
import { type AnyMessage, UnreadableMessage } from '../../base/schema.ts'

const { Reader, Writer } = protobuf
type PbReader = protobuf.Reader
type PbWriter = protobuf.Writer

/** The fields of a message by name, including those that are nested in protobuf. */
export type Values = Record<string, unknown>
/** The package name of a peer's messages, which changed with Seata 2.1. */
export interface Context {
  package: string
}

/** A protobuf field: its wire type, and how it is read into the values of a message and written from them. */
export interface Node {
  readonly wire: 0 | 2
  read(r: PbReader, values: Values, context: Context): void
  /** Writes tag and value. Default values of proto3 are omitted, as in Java. */
  write(w: PbWriter, tag: number, values: Values, context: Context): void
}

/** Fields by their number. */
export type Shape = Readonly<Record<number, Node>>

/** How values of one type are encoded. */
interface Scalar<T> {
  readonly wire: 0 | 2
  readonly absent: T
  read(r: PbReader): T
  write(w: PbWriter, value: T): void
}

/** Returns a function that makes a field of this type from its name. */
function scalar<T>({ wire, absent, read, write }: Scalar<T>): (name: string) => Node {
  return (name) => ({
    wire,
    read(r, values) {
      values[name] = read(r)
    },
    write(w, tag, values) {
      const value = (values[name] ?? absent) as T
      if (value !== absent) write(w.uint32(tag), value)
    }
  })
}

export const text = scalar({ wire: 2, absent: '', read: (r) => r.string(), write: (w, v) => w.string(v) })
export const int32 = scalar({ wire: 0, absent: 0, read: (r) => r.int32(), write: (w, v) => w.int32(v) })
export const bool = scalar({ wire: 0, absent: false, read: (r) => r.bool(), write: (w, v) => w.bool(v) })
const blob = scalar<Uint8Array>({
  wire: 2,
  absent: Uint8Array.of(),
  read: (r) => r.bytes(),
  write: (w, v) => w.bytes(v)
})
export const int64 = scalar({
  wire: 0,
  absent: 0n,
  read(r) {
    const { high, low } = r.int64() as { high: number; low: number }
    return (BigInt(high) << 32n) | BigInt(low >>> 0)
  },
  write(w, v) {
    const [low, high] = [Number(BigInt.asIntN(32, v)), Number(BigInt.asIntN(32, v >> 32n))]
    w.int64({ low, high, unsigned: false } as protobuf.Long)
  }
})
/** A number that has another value in protobuf. Both functions accept any number. */
export const enumeration = (name: string, ofProtobuf: (n: number) => number, toProtobuf: (n: number) => number) =>
  scalar({ wire: 0, absent: 0, read: (r) => ofProtobuf(r.int32()), write: (w, v) => w.int32(toProtobuf(v)) })(name)
/**
 * The type code of a message. It is written, but ignored when it is read, because the name already defines the type.
 */
export const typeCode: Node = {
  wire: 0,
  read: (r) => void r.int32(),
  write: (w, tag, values) => void w.uint32(tag).int32(values.type as number)
}

export function nest(shape: Shape): Node {
  const write = writerOf(shape)
  return {
    wire: 2,
    read: (r, values, context) => readShape(shape, r, r.uint32(), values, context),
    write(w, tag, values, context) {
      write(w.uint32(tag).fork(), values, context)
      w.ldelim()
    }
  }
}

/** Message ids, packed. */
export function ids(name: string): Node {
  return {
    wire: 2,
    read(r, values) {
      const length = r.uint32()
      const end = endOf(r, length)
      const list = listOf<number>(values, name)
      while (r.pos < end) addTo(list, r.int32())
    },
    write(w, tag, values) {
      const list = (values[name] ?? []) as number[]
      if (list.length === 0) return
      w.uint32(tag).fork()
      for (const id of list) w.int32(id)
      w.ldelim()
    }
  }
}

/** The largest count in Seata's own serializer. */
const MAX_ITEMS = 2 ** 16 - 1

function addTo<T>(list: T[], item: T): void {
  if (list.length === MAX_ITEMS) throw new UnreadableMessage(`a list has more than ${MAX_ITEMS} items`)
  list.push(item)
}

const URL_PREFIX = 'type.googleapis.com/'
/** The tags of google.protobuf.Any: type_url and value. */
const ANY = { url: 10, value: 18 }

/** A list of messages of any type. */
export function anys(name: string, shapes: Shapes): Node {
  return {
    wire: 2,
    read(r, values, context) {
      addTo(listOf<AnyMessage>(values, name), readAny(shapes, r.bytes(), context))
    },
    write(w, tag, values, context) {
      for (const message of (values[name] ?? []) as AnyMessage[])
        writeAny(shapes, message, context, w.uint32(tag).fork()).ldelim()
    }
  }
}

const ANY_SHAPE: Shape = { 1: text('url'), 2: blob('value') }

/** Reads a google.protobuf.Any. Throws {@link UnreadableMessage}. */
export function readAny(shapes: Shapes, bytes: Uint8Array, context: Context): AnyMessage {
  try {
    const any = { url: '', value: new Uint8Array() }
    readShape(ANY_SHAPE, Reader.create(bytes), bytes.length, any, context)
    return shapes.read(shapes.find(any.url.slice(any.url.lastIndexOf('/') + 1), context), any.value, context)
  } catch (error) {
    throw asUnreadable(error)
  }
}

export function writeAny(shapes: Shapes, message: AnyMessage, context: Context, w = Writer.create()): PbWriter {
  const { name, write } = shapes.of(message.type)
  w.uint32(ANY.url).string(`${URL_PREFIX}${context.package}${name}`).uint32(ANY.value).fork()
  write(w, message as unknown as Values, context)
  return w.ldelim()
}

/** protobufjs has no error class of its own. */
function asUnreadable(error: unknown): UnreadableMessage {
  return error instanceof UnreadableMessage ? error : new UnreadableMessage((error as Error).message)
}

function listOf<T>(values: Values, name: string): T[] {
  return (values[name] ??= []) as T[]
}

function endOf(r: PbReader, length: number): number {
  if (length > r.len - r.pos) throw new UnreadableMessage('a field ends after its message')
  return r.pos + length
}

/** As protobuf requires, skips unknown fields and fields with the wrong wire type. */
function readShape(shape: Shape, r: PbReader, length: number, values: Values, context: Context): void {
  const end = endOf(r, length)
  const outer = r.len
  r.len = end
  while (r.pos < end) {
    const tag = r.uint32()
    const node = shape[tag >>> 3]
    if (node && node.wire === (tag & 7)) node.read(r, values, context)
    else r.skipType(tag & 7)
  }
  r.len = outer
}

type WriteShape = (w: PbWriter, values: Values, context: Context) => void

function writerOf(shape: Shape): WriteShape {
  const nodes = Object.entries(shape).map(([number, node]) => ({ tag: (Number(number) << 3) | node.wire, node }))
  return (w, values, context) => {
    for (const { tag, node } of nodes) node.write(w, tag, values, context)
  }
}

interface MessageShape {
  readonly code: number
  readonly name: string
  readonly shape: Shape
  /** The values of fields that were not sent. */
  readonly initial: () => Values
  readonly write: WriteShape
}

/** The messages of the serializer, by name and by code. */
export class Shapes {
  readonly #byName = new Map<string, MessageShape>()
  readonly #byCode: MessageShape[] = []
  readonly #packages: readonly string[]

  constructor(packages: readonly string[]) {
    this.#packages = packages
  }

  add(code: number, name: string, shape: Shape, initial: () => Values): void {
    const entry = { code, name, shape, initial, write: writerOf(shape) }
    this.#byName.set(name, entry)
    this.#byCode[code] = entry
  }

  of(code: number): MessageShape {
    const entry = this.#byCode[code]
    if (!entry) throw new Error(`no protobuf message has type code ${code}`)
    return entry
  }

  /** Finds a message by its full name and stores its package in the context. Throws {@link UnreadableMessage}. */
  find(name: string, context: Context): MessageShape {
    for (const prefix of this.#packages) {
      const entry = name.startsWith(prefix) ? this.#byName.get(name.slice(prefix.length)) : undefined
      if (!entry) continue
      context.package = prefix
      return entry
    }
    throw new UnreadableMessage(`no message has the name ${name.slice(0, 100)}`)
  }

  read(entry: MessageShape, bytes: Uint8Array, context: Context): AnyMessage {
    const values: Values = { ...entry.initial(), type: entry.code }
    const r = Reader.create(bytes)
    readShape(entry.shape, r, bytes.length, values, context)
    return values as unknown as AnyMessage
  }
}

/** Reads a complete body. Throws {@link UnreadableMessage}. */
export function readNamed(shapes: Shapes, body: Buffer, context: Context): AnyMessage {
  const length = body.length < 4 ? -1 : body.readInt32BE(0)
  if (length < 0 || length > body.length - 4) throw new UnreadableMessage('the message name is missing')
  const entry = shapes.find(body.toString('latin1', 4, 4 + length), context)
  try {
    return shapes.read(entry, body.subarray(4 + length), context)
  } catch (error) {
    throw asUnreadable(error)
  }
}

/** Writes a complete body. */
export function writeNamed(shapes: Shapes, message: AnyMessage, context: Context): Buffer {
  const entry = shapes.of(message.type)
  const w = Writer.create()
  entry.write(w, message as unknown as Values, context)
  const bytes = w.finish()
  const name = context.package + entry.name
  const body = Buffer.allocUnsafe(4 + name.length + bytes.length)
  body.writeInt32BE(name.length, 0)
  body.write(name, 4, 'latin1')
  body.set(bytes, 4 + name.length)
  return body
}
