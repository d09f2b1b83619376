// Generates the work inside one request. On a plain pool, a program has the same result however its parts interleave.
import type { Dialect } from '../../../../plugin/client/databases/database.ts'
import { random } from '../../../tc-core/core/random.ts'
import { type Query, SPELLINGS } from './spellings.ts'

export type Step =
  /** On the connection of the enclosing step, or else on the pool. `$last` is the value that was last read there. */
  | { readonly type: 'query'; readonly query: Query; readonly notes?: string | undefined }
  | { readonly type: 'pause' | 'throw' | 'reply' | 'replyAndGoOn' }
  /** `apart` leaves the connection of the enclosing step. */
  | { readonly type: 'inTurn' | 'all' | 'caught' | 'apart'; readonly steps: readonly Step[] }
  /** In careless code, a clean-up that fails skips the release. */
  | { readonly type: 'held'; readonly steps: readonly Step[]; readonly cleanUp?: Query; readonly isCareless?: boolean }
  | { readonly type: 'local'; readonly steps: readonly Step[]; readonly begin: string }
  | Stream

export interface Stream {
  readonly type: 'stream' | 'cursor' | 'copyTo' | 'copyFrom'
  readonly trouble: 'none' | 'stops' | 'throws' | 'databaseFails'
  /** After how many rows. */
  readonly at: number
}

export interface Program {
  readonly body: Step
  /** How many calls lie between the launcher and the program. Each caller has a branch of its own. */
  readonly hops: number
  /** The manual promises that such a program works, so even a clear error is a fault. */
  readonly mustWork: boolean
  /** Like Drizzle after a failed BEGIN, it skips a release after an error that a plain pool never gives. */
  readonly skipsRelease: boolean
}

const PAUSE: Step = { type: 'pause' }
const THROW: Step = { type: 'throw' }
const query = (query: Query, notes?: string): Step => ({ type: 'query', query, notes })
const group =
  (type: 'inTurn' | 'all' | 'caught' | 'apart' | 'held') =>
  (...steps: Step[]): Step => ({ type, steps })
const [inTurn, all, caught, apart] = [group('inTurn'), group('all'), group('caught'), group('apart')]
const held = group('held')
const transaction = (begin: string, ...steps: Step[]) => held({ type: 'local', begin, steps })

export function generate(seed: number, dialect: Dialect): Program {
  const { next, below, pick } = random(seed)
  const sql = SPELLINGS[dialect]
  const mustWork = next() < 0.4
  let ids = 0
  const oneOf = (...makers: (() => Step)[]) => pick(makers)()
  const local = (...steps: Step[]) => transaction(pick(['BEGIN', 'begin;', 'START TRANSACTION']), ...steps)
  const anywhere = (step: Step) => pick([inTurn, inTurn, held, local])(step)

  const audit = () => query(pick(sql.audit(++ids)))
  const sum = () => query(pick(sql.sum), 'sum')
  const duplicate = () => query('INSERT INTO single VALUES (1)')
  const look = () =>
    next() < 0.6 ? query(pick(sql.tenant), `tenant ${++ids}`) : query(`INSERT INTO note (id) VALUES (${++ids})`)

  /** What a connection awaits in the middle of its work. On a plain pool, none of it waits for a lock. */
  function meanwhile(): Step {
    if (mustWork || next() < 0.6) return PAUSE
    const work = oneOf(audit, audit, sum, look)
    return apart(pick([anywhere(work), caught(anywhere(work)), caught(local(audit(), THROW)), tenant(PAUSE)]))
  }

  const readNumber = query('SELECT n FROM counter', 'number')
  const number = (middle = meanwhile(), raise = pick(sql.raise)) =>
    next() < 0.6
      ? local(query(raise), middle, readNumber)
      : local(
          query(pick(sql.lock)),
          query('SELECT n + 1 FROM counter', 'number'),
          middle,
          query('UPDATE counter SET n = $last')
        )

  const book = (id: number, amount: number) =>
    query(`UPDATE account SET balance = balance + ${amount} WHERE id = ${id}`)
  const transfer = (middle = meanwhile()) => local(book(1, -5), middle, book(2, 5))

  function tenant(middle = meanwhile(), last = look()): Step {
    const name = `t${++ids}`
    if (dialect === 'postgres' && next() < 0.5) return local(query(pick(sql.setLocal(name))), look(), middle, last)
    return {
      type: 'held',
      steps: [query(pick(sql.setSession(name))), look(), middle, last],
      cleanUp: pick(sql.reset),
      isCareless: next() < 0.3
    }
  }

  const order = () =>
    pick([held, local])(
      query(`INSERT INTO orders (mark) VALUES (${++ids})`),
      meanwhile(),
      pick([PAUSE, audit()]),
      query(pick(sql.lastId)),
      query('SELECT mark FROM orders WHERE id = $last', `order ${ids}`)
    )

  const failure = () =>
    oneOf(
      () => caught(anywhere(duplicate())),
      () => caught(local(pick([audit(), book(1, 7), query(pick(sql.raise))]), meanwhile(), pick([THROW, duplicate()]))),
      () =>
        local(
          query('SAVEPOINT a'),
          audit(),
          caught(duplicate()),
          meanwhile(),
          query('ROLLBACK TO SAVEPOINT a'),
          audit()
        )
    )

  function stream(): Step {
    const type = dialect === 'mysql' ? 'stream' : pick(['stream', 'cursor', 'copyTo', 'copyFrom'] as const)
    // A reader that leaves COPY TO blocks a plain connection too.
    const troubles = type === 'copyTo' ? [] : (['stops', 'throws'] as const)
    const step: Step = { type, trouble: pick(['none', 'databaseFails', ...troubles]), at: pick([0, 0, 1, 150]) }
    return next() < 0.5 ? held(caught(step), audit()) : caught(local(audit(), step))
  }

  const snapshot = () =>
    transaction(
      sql.beginSnapshot,
      query('SELECT n FROM counter'),
      meanwhile(),
      query('SELECT n - $last FROM counter', 'change in a snapshot')
    )

  /** The row exists in the end, because the local transaction gives its key up. */
  function claim(): Step {
    const insert = query(`INSERT INTO claim VALUES (${++ids})`)
    return all(caught(local(insert, PAUSE, PAUSE, THROW)), inTurn(PAUSE, caught(insert)))
  }

  /** An audit row that a connection awaits must not get that connection's time zone or schema. */
  function besideSetting(): Step {
    const [set, cleanUp, shows] = pick(sql.builtIn)
    const see = () => query(shows, `setting ${++ids}`)
    const work = apart(inTurn(anywhere(inTurn(audit(), see())), pick([PAUSE, caught(duplicate())])))
    const steps = [query(set), work, see()]
    return { type: 'held', steps: pick([steps, [{ type: 'local', begin: 'BEGIN', steps }]]), cleanUp }
  }

  const onPool = (read: Query) => apart(pick([inTurn, held])(query(read, `read ${++ids}`)))
  const lookUp = (id: number) => onPool(pick(sql.lookUp(id)))
  const sell = (id: number) => query(pick(sql.sell(id)))
  const signUp = (id: number) => query(`INSERT INTO customer VALUES (${id}, 'c${id}')`)

  /** Local transactions that read their own table through the pool, as code around an ORM does. */
  function readsThroughPool(): Step {
    const cart = () => local(lookUp(1), sell(1), lookUp(2), sell(2))
    const validated = (id = ++ids) => inTurn(onPool(`SELECT COUNT(*) FROM customer WHERE name = 'c${id}'`), signUp(id))
    const hook = () => onPool(pick(["SELECT id FROM customer WHERE name = 'admin'", 'SELECT COUNT(*) FROM customer']))
    return oneOf(
      cart,
      () => inTurn(anywhere(sell(1 + below(3))), cart()),
      () => local(sell(1), lookUp(1), sell(2), onPool('SELECT SUM(sold) FROM product')),
      () => local(validated(), validated()),
      () => local(signUp(++ids), hook()),
      () => local(query(pick(sql.raise)), lookUp(1), readNumber)
    )
  }

  const single = () => anywhere(oneOf(audit, sum, look))
  const parallel = (make: () => Step) =>
    all(...Array.from({ length: 2 + below(2) }, () => (next() < 0.5 ? make() : inTurn(PAUSE, make()))))
  const kinds = [number, transfer, tenant, order, failure, stream, single]
  const promised = () =>
    oneOf(
      ...kinds,
      () => parallel(pick([number, transfer, tenant])),
      () => parallel(() => oneOf(transfer, sum)),
      besideSetting,
      () => pick([transfer, number])(apart(anywhere(audit())))
    )
  const daring = () =>
    oneOf(
      () => oneOf(...kinds, claim),
      () => parallel(pick(kinds)),
      () => parallel(() => oneOf(...kinds)),
      () => parallel(() => oneOf(...pick([[snapshot, number], [tenant, look], [transfer, sum], kinds])))
    )

  function earlyReply(): Step {
    const reply: Step = { type: pick(['reply', 'replyAndGoOn'] as const) }
    const later = () => inTurn(pick([PAUSE, inTurn()]), oneOf(audit, look))
    const job = () => held(PAUSE, pick([audit(), { type: 'local', begin: 'BEGIN', steps: [audit(), PAUSE, audit()] }]))
    const around = oneOf(
      () => reply,
      () => pick([local, held])(audit(), reply),
      () => pick([local, held])(audit(), reply, later()),
      () => transfer(reply),
      () => tenant(PAUSE, reply),
      () => tenant(reply, later()),
      () => all(job(), job(), reply)
    )
    return next() < 0.4 ? around : inTurn(around, pick([PAUSE, inTurn()]), promised())
  }

  const steps = Array.from({ length: 1 + below(2) }, mustWork ? promised : daring)
  // After other work, the manual no longer promises all of these reads.
  if (next() < 0.3) steps.unshift(readsThroughPool())
  if (!mustWork && next() < 0.2)
    steps.push(oneOf(readsThroughPool, readsThroughPool, () => local(sell(1), apart(sell(2)), lookUp(2))))
  if (next() < 0.45) steps.push(earlyReply())
  // The request fails while its other work still runs.
  else if (!mustWork && next() < 0.2) steps.push(all(daring(), inTurn(pick([PAUSE, audit()]), THROW)))
  const [joins, skipsRelease] = [next() < 0.5, next() < 0.5]
  return { body: inTurn(...steps), hops: joins ? 1 + below(3) : 0, mustWork, skipsRelease }
}

export function show(step: Step): string {
  if (step.type === 'query') return JSON.stringify(step.query)
  if ('trouble' in step) return `${step.type}(${step.trouble} at ${step.at})`
  const cleanUp = 'cleanUp' in step ? ` finally ${step.cleanUp}` : ''
  return 'steps' in step ? `${step.type}(${step.steps.map(show).join(', ')}${cleanUp})` : step.type
}
