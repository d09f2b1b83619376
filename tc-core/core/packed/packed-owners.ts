// The transactions that own rows. Those that belong to this fragment are packed after a while, with their rows.
import type { Reader, Writer } from '../../base/bytes.ts'
import { ownerBytes } from '../model/footprint.ts'
import type { Row } from '../model/lock-key.ts'
import type { Owner } from '../model/lock-owner.ts'
import { ownerSize, readOwner, writeOwner } from '../model/snapshot-items.ts'
import type { StringPool } from '../model/string-pool.ts'
import { hashText, joined } from './hash.ts'
import { HashIndex } from './hash-index.ts'
import { MAX_PACKED_BYTES, PackedMap } from './packed-map.ts'
import type { OwnerScan } from './scan.ts'

/** The table of the rows whose owners are objects. */
export interface AwakeRows {
  enter(owner: Owner): void
  leave(owner: Owner): void
}

export class PackedOwners extends PackedMap<Owner> {
  readonly #fragment: number
  readonly #texts: StringPool
  readonly #rows: AwakeRows
  /** From the hash of a row to its owner. */
  readonly #byRow = new HashIndex()

  constructor(fragment: number, texts: StringPool, rows: AwakeRows) {
    super()
    this.#fragment = fragment
    this.#texts = texts
    this.#rows = rows
  }

  /** Makes objects of all owners that may have one of these rows. */
  wakeOwners(resourceId: string, rows: readonly Row[]): void {
    if (!this.#byRow.isSettled) this.settle()
    if (this.#byRow.size === 0) return
    const resource = hashText(resourceId)
    for (const row of rows) {
      const hash = hashOf(resource, row)
      for (let number = this.#byRow.find(hash, any); number >= 0; number = this.#byRow.find(hash, any))
        this.wake(number)
    }
  }

  /** Takes over an owner from a snapshot in its packed form. */
  adopt({ xid, heapBytes, hashes }: OwnerScan, segment: number, start: number, end: number, sequence: number): void {
    const number = this.records.adopt(sequence, segment, start, end)
    this.enterLater(number, xid, heapBytes)
    for (const hash of hashes) this.#byRow.addLater(hash, number)
  }

  protected override settleIndexes(): number[] {
    return [...super.settleIndexes(), ...this.#byRow.settle()]
  }

  protected weigh(owner: Owner): number {
    return ownerBytes(owner)
  }

  protected canPack(owner: Owner): boolean {
    return (
      owner.fragment === this.#fragment &&
      !owner.rollbacking &&
      ownerSize(owner, MAX_PACKED_BYTES) <= MAX_PACKED_BYTES &&
      hasShortTexts(owner)
    )
  }

  protected write(w: Writer, owner: Owner): void {
    writeOwner(w, owner, true).next()
  }

  protected writeNotes(): void {}

  protected read(r: Reader, sequence: number): Owner {
    return readOwner(r, sequence, this.#texts)
  }

  protected override index(number: number, owner: Owner): boolean {
    return this.#add(number, hashesOf(owner))
  }

  protected override unindex(number: number, owner: Owner): void {
    this.#remove(number, hashesOf(owner))
  }

  protected packed(_: number, owner: Owner): void {
    this.#rows.leave(owner)
  }

  protected woke(_: number, owner: Owner): void {
    this.#rows.enter(owner)
  }

  #add(number: number, hashes: readonly number[]): boolean {
    for (let i = 0; i < hashes.length; i++)
      if (!this.#byRow.add(hashes[i]!, number)) return this.#remove(number, hashes.slice(0, i))
    return true
  }

  #remove(number: number, hashes: readonly number[]): false {
    for (const hash of hashes) this.#byRow.remove(hash, number)
    return false
  }
}

/** Rules out an owner with long texts early, because encoding megabytes in vain would take long. */
function hasShortTexts({ holdings }: Owner): boolean {
  let length = 0
  for (const { resourceId, rows } of holdings) {
    length += resourceId.length
    for (const { table, pk } of rows) length += table.length + pk.length
    if (length > MAX_PACKED_BYTES) return false
  }
  return true
}

const any = () => true

function hashesOf({ holdings }: Owner): number[] {
  return holdings.flatMap(({ resourceId, rows }) => {
    const resource = hashText(resourceId)
    return rows.map((row) => hashOf(resource, row))
  })
}

function hashOf(resource: number, { table, pk }: Row): number {
  return joined(joined(resource, hashText(table)), hashText(pk))
}
