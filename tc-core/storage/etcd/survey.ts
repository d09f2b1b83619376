// Asks every member of an etcd cluster for its status. The survey has connections of its own, so it also works while
// the cluster has no leader.

import type { Metadata } from '@grpc/grpc-js'
import type { StoreMember } from '../common/port.ts'
import type { EtcdAddress } from './address.ts'
import { type EtcdFailure, EtcdMember } from './member.ts'
import { type ListedMember, type MemberStatus, membersIn, RPC, statusIn, statusRequest } from './messages.ts'
import { QUOTA, readMetric, SIZE } from './metric.ts'

const ANSWER_MS = 1_000
/**
 * A member that is further behind does not help to commit (entries). Members answer at different moments, so a busy one
 * is always a little behind.
 */
const MAX_LAG = 10_000
/** The certificates are read again after this many rounds, which is about once a minute. */
const ROUNDS_PER_HANDSHAKE = 30

interface Connected {
  readonly member: EtcdMember
  /** The quota from the member's metrics, for versions before 3.6. It changes only with a restart. */
  quota?: Promise<number | null>
}

interface Answer {
  readonly address: string
  readonly member: string
  /** Null if only root may ask for the status. */
  readonly status: MemberStatus | null
  readonly usedBytes: number | null
  readonly quotaBytes: number | null
}

export class EtcdSurvey {
  /** By the id of each server that has answered in the last round: the id of its leader. Empty if it names none. */
  leaders: ReadonlyMap<string, string> = new Map()
  readonly #address: EtcdAddress
  readonly #login: () => Metadata
  readonly #connections = new Map<string, Connected>()
  /** The members, as one of them listed them last. */
  #listed: readonly ListedMember[] = []
  /** The addresses at which members have answered last time. */
  #reached: readonly string[] = []
  #rounds = 0
  #isClosed = false

  constructor(address: EtcdAddress, login: () => Metadata) {
    this.#address = address
    this.#login = login
  }

  /**
   * `host:port` of the members, as they advertise it and as they were reached. Empty until a member has named the
   * others.
   */
  get addresses(): string[] {
    const advertised = this.#listed.flatMap(({ addresses }) => addresses)
    return advertised.length === 0 ? [] : [...new Set([...this.#reached, ...advertised])]
  }

  /** Empty until a member has named the others. */
  async members(): Promise<StoreMember[]> {
    if (++this.#rounds % ROUNDS_PER_HANDSHAKE === 0)
      await Promise.all([...this.#connections.values()].map(({ member }) => member.rereadCertificate(ANSWER_MS)))
    const results = new Map<string, Answer | Error>()
    const ask = (addresses: readonly string[]) =>
      Promise.all(
        [...new Set(addresses)].map(async (one) => results.set(one, results.get(one) ?? (await this.#ask(one))))
      )
    const answers = () => [...results.values()].filter((result): result is Answer => !(result instanceof Error))
    const answerOf = ({ id }: ListedMember) => answers().find(({ member }) => member === id)
    const missing = () => this.#listed.filter((listed) => !answerOf(listed))
    await ask(this.#reached)
    if (answers().length === 0) await ask([...this.#address.members, ...this.addresses])
    await this.#list(answers())
    await ask(missing().flatMap(({ addresses }) => addresses))
    // The advertised address may be for another network. The URL comes last, because it may also name nodes that have
    // no member.
    if (missing().length > 0) await ask(this.#address.members)
    this.#reached = answers().map(({ address }) => address)
    this.leaders = new Map(answers().map(({ member, status }) => [member, status?.leader ?? '']))
    for (const address of this.#connections.keys()) if (!results.has(address)) this.#drop(address)
    const newest = Math.max(...answers().map(({ status }) => status?.index ?? 0))
    return this.#listed.map((listed) => {
      const answer = answerOf(listed)
      if (!answer) return silent(listed, results.get(listed.addresses[0] ?? ''))
      const validity = this.#connections.get(answer.address)?.member.validity
      return { ...living(listed, answer, newest), ...validity }
    })
  }

  async #ask(address: string): Promise<Answer | Error> {
    try {
      const connection = this.#connections.get(address) ?? (await this.#connect(address))
      const answer = await connection.member
        .call(RPC.status, statusRequest, this.#login(), ANSWER_MS)
        .catch((error: EtcdFailure) => (error.isMemberFault ? Promise.reject(error) : null))
      const status = answer && statusIn(answer)
      if (status) connection.member.checkCluster(status.cluster)
      const member = status?.member ?? (await connection.member.identify(this.#login(), ANSWER_MS))
      const metric = (name: string) => readMetric(name, address, this.#address.tls, ANSWER_MS)
      const quotaBytes = status?.quota ?? (await (connection.quota ??= metric(QUOTA)))
      return { address, member, status, usedBytes: status?.size ?? (await metric(SIZE)), quotaBytes }
    } catch (error) {
      this.#drop(address)
      return error as Error
    }
  }

  async #connect(address: string): Promise<Connected> {
    if (this.#isClosed) throw new Error('the store is closed')
    const connection = { member: new EtcdMember(address, this.#address) }
    this.#connections.set(address, connection)
    await connection.member.open(ANSWER_MS)
    return connection
  }

  #drop(address: string): void {
    this.#connections.get(address)?.member.close()
    this.#connections.delete(address)
  }

  /**
   * Updates the list of members. The member that has applied the most knows the newest list, but a learner does not
   * report it.
   */
  async #list(answers: readonly Answer[]): Promise<void> {
    const [best] = answers
      .filter(({ status }) => !status?.isLearner)
      .sort((a, b) => (b.status?.applied ?? 0) - (a.status?.applied ?? 0))
    const member = best && this.#connections.get(best.address)?.member
    try {
      if (member) this.#listed = membersIn(await member.call(RPC.memberList, statusRequest, this.#login(), ANSWER_MS))
    } catch {
      // The last list stays.
    }
  }

  close(): void {
    this.#isClosed = true
    for (const address of this.#connections.keys()) this.#drop(address)
  }
}

function living(
  { name, id, isLearner }: ListedMember,
  { address, status, usedBytes, quotaBytes }: Answer,
  newest: number
): StoreMember {
  if (!status)
    return { name: name || address, address, role: 'unknown', trouble: null, lag: null, usedBytes, quotaBytes }
  const { leader, errors } = status
  const lag = Math.max(0, newest - status.applied)
  const behind = lag > MAX_LAG ? `it is ${lag} entries behind` : null
  // The NOSPACE alarm holds for the whole cluster, and is no fault of this member. The reported size already shows it.
  const faults = errors.filter((error) => !error.includes('NOSPACE'))
  return {
    name: name || address,
    address,
    role: isLearner ? 'learner' : leader === id ? 'leader' : 'follower',
    trouble: leader === '' ? 'it has no leader' : (faults[0] ?? behind),
    lag,
    usedBytes,
    quotaBytes
  }
}

function silent(
  { name, id, addresses: [address = ''], isLearner }: ListedMember,
  result?: Answer | Error
): StoreMember {
  // A member that refuses to tell its status to this user is alive.
  const isAlive = (result as EtcdFailure | undefined)?.isMemberFault === false
  const other = result ? 'another member answers at its address' : 'it has not been started'
  return {
    name: name || address || id,
    address,
    role: isLearner ? 'learner' : 'unknown',
    trouble: isAlive ? null : result instanceof Error ? result.message.replace(`${address}: `, '') : other,
    lag: null,
    usedBytes: null,
    quotaBytes: null
  }
}
