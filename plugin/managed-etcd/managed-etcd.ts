// The etcd member of a node, for `--kv etcd:DIR`: it is started, joins the members of the other nodes, is restarted when it ends, and leaves with its node.
import { execFile } from 'node:child_process'
import type { Server } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { parseAddress } from '../../tc-core/base/address.ts'
import { SeataError } from '../../tc-core/base/errors.ts'
import type { Logger } from '../../tc-core/base/logger.ts'
import type { Member } from '../../tc-core/cluster/metadata/cluster-state.ts'
import type { TlsFiles } from '../../tc-core/storage/common/tls-files.ts'
import type { Config } from '../config/config.ts'
import { ANY_NAME } from '../config/options/managed-etcd.ts'
import { invalid } from '../system/invalid.ts'
import { argumentsOf, environmentFor } from './arguments.ts'
import { begin, MAX_MEMBERS } from './bootstrap.ts'
import { commonName, hasName, identifiesNodes, otherNodeAt, ownCertificate } from './certificate-name.ts'
import { Folder } from './folder.ts'
import { clientsOf, type EtcdMember, type EtcdMembers, MemberClient } from './members.ts'
import { adopt, commandOf, type EtcdProcess, lastError, launch, limitLog, signal, stop } from './process.ts'
import type { Place } from './topology.ts'

export interface ManagedEtcdOptions {
  readonly config: Config
  /** Name of the node, and of the member. */
  readonly name: string
  readonly place: Place
  readonly logger: Logger
  /** Encrypts the port of a server, if the node has a certificate. */
  protect(server: Server): () => void
}

export interface EtcdHealth {
  /** Null while it is not running. */
  readonly pid: number | null
  readonly trouble: string | null
}

/** Pauses before etcd is started again (ms): doubled each time, until it has run for a minute. */
const FIRST_PAUSE_MS = 1_000
const LONGEST_PAUSE_MS = 30_000
const STABLE_MS = 60_000
const POLL_MS = 500
const REMIND_MS = 30_000
const OWN_MS = 30_000
const OWN_POLL_MS = 100
/** How often the nodes are compared with the members (ms). */
const FOLLOW_MS = 2_000
const OLDEST = [3, 4] as const
const NO_VOTE = 'the etcd member does not vote yet, so stopping another node may stop the store'

export class ManagedEtcd {
  readonly #options: ManagedEtcdOptions
  readonly #tls: TlsFiles | null
  readonly #etcd: MemberClient
  readonly #closing = new AbortController()
  #folder: Folder | null = null
  #process: EtcdProcess | null = null
  #trouble: string | null = 'etcd has not been started yet'
  #remindedAt = Number.NEGATIVE_INFINITY
  #isRemoved = false
  /** Id of the etcd cluster that holds the data. */
  #cluster: string | null = null
  #hasEnded = false
  /** The running etcd is known to be a full member. */
  #votes = false
  /** The others have no place for this member at present. */
  #isLeftOut = false
  /** The nodes that were silent for so long that the cluster has replaced them. */
  #replaced: readonly string[] = []
  #stopLog = () => {}
  readonly #onExit = () => void (this.#process && signal(this.#process.pid, 'SIGTERM'))

  constructor(options: ManagedEtcdOptions) {
    this.#options = options
    const { tlsCert: cert, tlsKey, tlsCa: ca } = options.config
    this.#tls = cert === '' ? null : { cert, key: tlsKey || cert, ...(ca && { ca }) }
    this.#etcd = new MemberClient(this.#tls)
  }

  get health(): EtcdHealth {
    return { pid: this.#process?.pid ?? null, trouble: this.#trouble }
  }

  /** Resolves with the URL of the store when there is a cluster of etcd. Rejects with SEATA_STORE_OPEN_FAILED. */
  async start(): Promise<string> {
    await checkVersion()
    const folder = (this.#folder = await Folder.open(this.#options.config.kv.slice('etcd:'.length)))
    this.#stopLog = limitLog(folder.log)
    process.once('exit', this.#onExit)
    const hasData = await this.#continues(folder)
    const failed = this.#supervise(folder).then(() => new Promise<never>(() => {}))
    // After the start, a failure is only logged: the node has the other members.
    failed.catch((error: Error) => this.#closing.signal.aborted || this.#options.logger.error({}, error.message))
    await Promise.race([hasData ? this.#waitForOwn() : this.#waitForNew(), failed])
    this.#solved()
    return this.#url()
  }

  /** Stops etcd. Call this when the store is closed. */
  async stop(): Promise<void> {
    this.#closing.abort()
    process.off('exit', this.#onExit)
    this.#stopLog()
    if (this.#process) await stop(this.#process)
  }

  /** Removes the members of nodes that leave the cluster. `nodes` returns those that belong to it. */
  async follow(nodes: () => readonly Pick<Member, 'name' | 'role'>[]): Promise<void> {
    const { name, logger } = this.#options
    const known = new Set<string>()
    while (await this.#pause(FOLLOW_MS)) {
      const present = nodes().map(({ name }) => name)
      this.#replaced = nodes().flatMap(({ name, role }) => (role === 'replaced' ? [name] : []))
      for (const node of present) known.add(node)
      const gone = [...known].filter((node) => !present.includes(node))
      if (gone.length === 0) continue
      if (gone.includes(name)) this.#isRemoved = true
      const members = await this.#etcd.readMembers(this.#clients())
      if (!members) continue
      for (const node of gone) {
        const left = members.list.filter((member) => member.name === node)
        try {
          for (const { ID } of left) await this.#etcd.removeMember(this.#clients(), ID)
          known.delete(node)
          this.#solved()
          if (left.length > 0) logger.info({ node }, 'the etcd member of a removed node has left')
        } catch (error) {
          this.#remind(`the etcd member of ${node} cannot be removed yet: ${(error as Error).message}`)
        }
      }
    }
  }

  /** Whether this member has data with which it can go on. What a removed member has is of no use. */
  async #continues(folder: Folder): Promise<boolean> {
    if (!folder.hasData) return false
    const { member } = folder.notes
    const members = member && (await this.#etcd.readMembers(this.#others()))
    if (!members || members.cluster !== member.cluster) return true
    if (members.list.some(({ ID }) => ID === member.id)) return true
    this.#options.logger.warn({ folder: folder.path }, 'this etcd member was removed while it was away: it joins again')
    folder.setAside()
    return false
  }

  /** Starts etcd, or adopts the one that an earlier process of this node has left behind. */
  async #run(folder: Folder): Promise<void> {
    const { config, name, place, logger, protect } = this.#options
    let certificateName = await this.#certificateName(folder)
    let args = argumentsOf(config, name, place, folder.path, certificateName)
    const former = await this.#former(folder, args)
    if (former) {
      logger.info({ etcd: former.pid }, 'etcd still runs: it is taken over')
      this.#process = former
    } else {
      const peerUrl = args.find((arg) => arg.startsWith('--initial-advertise-peer-urls='))!.split('=')[1]!
      const beginning = folder.hasData
        ? null
        : await begin({
            ...{ name, place, peerUrl, logger, protect, etcd: this.#etcd, signal: this.#closing.signal },
            former: (folder.notes.clients ?? []).filter((client) => client !== place.own.client),
            isReplaced: (name) => this.#replaced.includes(name),
            waits: (reason, isLeftOut = false) => {
              this.#isLeftOut = isLeftOut
              this.#remind(reason)
            }
          })
      if (beginning) {
        // It will be another member than before.
        folder.note({ member: beginning.member })
        // The other nodes may have been started only now.
        certificateName = await this.#certificateName(folder)
        args = argumentsOf(config, name, place, folder.path, certificateName)
      }
      this.#closing.signal.throwIfAborted()
      const initial = beginning
        ? [
            `--initial-cluster=${beginning.cluster}`,
            `--initial-cluster-state=${beginning.state}`,
            `--initial-cluster-token=${beginning.token}`
          ]
        : [`--initial-cluster=${name}=${peerUrl}`]
      this.#process = await launch([...args, ...initial], environmentFor(args), folder.log)
      logger.info(
        { etcd: this.#process.pid, log: folder.log, client: place.own.client, peer: place.own.peer },
        'etcd was started'
      )
    }
    this.#votes = false
    this.#isLeftOut = false
    this.#solved()
    folder.note({ etcd: { pid: this.#process.pid, args }, certificateName })
    this.#logAccess(certificateName)
    void this.#settle(folder, this.#process)
  }

  /** The name that etcd requires in certificates, if any. Rejects with SEATA_OPTION_INVALID. */
  async #certificateName(folder: Folder): Promise<string | undefined> {
    const { config, place } = this.#options
    const { etcdCertName: wanted } = config
    const tls = this.#tls
    if (!tls?.ca || wanted === ANY_NAME) return undefined
    const own = ownCertificate(tls)
    if (wanted !== '' && !hasName(own, wanted))
      throw invalid(`etcdCertName is ${wanted}, but the certificate of this node is only for ${own.subjectAltName}`)
    if (wanted !== '') return wanted
    const others = await Promise.all(this.#others().map((client) => otherNodeAt(client, tls)))
    return commonName(own, parseAddress(place.own.client)!.host, others, folder.notes.certificateName) ?? undefined
  }

  #logAccess(certificateName: string | undefined): void {
    const { config, place, logger } = this.#options
    if (certificateName && !identifiesNodes(certificateName, parseAddress(place.own.client)!.host))
      logger.warn(
        { certificateName },
        'etcd accepts every certificate with this loopback name, probably also those of services: give the certificates of all nodes another common name, and restart the nodes'
      )
    else if (certificateName) logger.info({ certificateName }, 'etcd accepts only certificates with this name')
    else if (this.#tls?.ca && config.etcdCertName === '')
      logger.warn(
        {},
        'etcd accepts every certificate of tlsCa, also those of services: give the certificates of all nodes a common name, and restart the nodes'
      )
    else if (!this.#tls?.ca && config.clusterKey !== '')
      logger.warn(
        {},
        'the cluster key does not protect etcd: without tlsCert and tlsCa, every program that reaches its ports can change all transactions'
      )
  }

  async #former(folder: Folder, args: readonly string[]): Promise<EtcdProcess | null> {
    const { etcd } = folder.notes
    if (!etcd) return null
    const command = await commandOf(etcd.pid)
    // With the end of the path: the folder of another node may begin with the same letters.
    if (!`${command} `.includes(`--data-dir=${folder.path} `)) return null
    const former = adopt(etcd.pid, folder.log)
    if (etcd.args.join() === args.join()) return former
    // It has other settings.
    await stop(former)
    return null
  }

  /** Completes what makes a started process a full member: its address is known to the others, and it may vote. Then notes who is who. */
  async #settle(folder: Folder, started: EtcdProcess): Promise<void> {
    const { own } = this.#options.place
    const peerUrl = `${schemeOf(this.#options.config)}://${own.peer}`
    for (; this.#process === started && !this.#closing.signal.aborted; await this.#pause(POLL_MS)) {
      const others = this.#others()
      const members = await this.#etcd.readMembers([...others, own.client])
      if (!members) continue
      const id = folder.notes.member?.id ?? (await ownId(this.#etcd, members, own.client, peerUrl))
      const self = members.list.find(({ ID }) => ID === id)
      if (!self) continue
      try {
        if (!self.peerURLs.includes(peerUrl)) await this.#etcd.moveMember([...others, own.client], self.ID, peerUrl)
        else if (self.isLearner) await this.#etcd.promoteLearner(others, self.ID)
        else if (self.clientURLs?.length) {
          folder.note({ member: { cluster: members.cluster, id: self.ID }, clients: clientsOf(members.list) })
          this.#votes = true
          this.#solved()
          return
        }
      } catch {
        // It has to catch up first, or there is no leader at the moment.
      }
    }
  }

  async #supervise(folder: Folder): Promise<void> {
    const { logger } = this.#options
    for (let pause = FIRST_PAUSE_MS; ; pause = Math.min(2 * pause, LONGEST_PAUSE_MS)) {
      await this.#run(folder)
      if (this.#closing.signal.aborted) return void (await stop(this.#process!))
      const since = performance.now()
      const ended = this.#process!
      const reason = await ended.ended
      this.#process = null
      this.#hasEnded = true
      if (this.#closing.signal.aborted) return
      if (this.#isRemoved) {
        this.#trouble = 'the node was removed from the cluster, and its etcd member with it'
        return logger.info({}, this.#trouble)
      }
      if (performance.now() - since > STABLE_MS) pause = FIRST_PAUSE_MS
      this.#trouble = `etcd ended with ${reason}: ${lastError(ended, folder.log)}`
      logger.error({ log: folder.log, againInMs: pause }, this.#trouble)
      if (!(await this.#pause(pause))) return
      await this.#continues(folder)
    }
  }

  /** A new cluster is used when most of the nodes in `join` have a copy, so that nothing is lost with one disk. */
  async #waitForCopies(): Promise<void> {
    const { founders, others } = this.#options.place
    const needed = Math.floor(Math.min(founders.length || others.length, MAX_MEMBERS) / 2) + 1
    for (;;) {
      const members = await this.#etcd.readMembers(this.#clients())
      const copies = members?.list.filter(({ isLearner }) => !isLearner).length ?? 0
      if (members && copies >= needed) {
        // From now on it may hold transactions, so this node never begins another one.
        this.#folder!.note({ clients: clientsOf(members.list) })
        this.#cluster = members.cluster
        return
      }
      if (this.#process) this.#remind(`the etcd cluster has ${copies} of the ${needed} members that it needs to begin`)
      if (!(await this.#pause(POLL_MS))) this.#closing.signal.throwIfAborted()
    }
  }

  /** When all nodes in `join` are ready, people rely on the cluster outliving one of them, so their members have to vote by then. */
  async #waitForNew(): Promise<void> {
    await this.#waitForCopies()
    if (this.#options.place.founders.length > 0) await this.#waitForOwn()
  }

  /**
   * Whoever restarts one node after the other may stop the next one when this one is ready, so its member has to answer and vote by then. If that takes
   * long, the node begins without it. One that is left out does not wait: only a running node learns that it may take the place of a lost member.
   */
  async #waitForOwn(): Promise<void> {
    const { place, logger } = this.#options
    this.#cluster ??= this.#folder!.notes.member?.cluster ?? null
    for (const until = performance.now() + OWN_MS; !this.#hasEnded && !this.#isLeftOut; ) {
      const answer = await this.#etcd.look(place.own.client)
      if (answer && 'cluster' in answer) {
        this.#cluster = answer.cluster
        if (this.#votes) return
      }
      if (performance.now() >= until)
        return logger.warn(
          { waitedMs: OWN_MS },
          `the node begins without its etcd member: ${this.#trouble ?? 'it does not answer'}`
        )
      if (!(await this.#pause(OWN_POLL_MS))) this.#closing.signal.throwIfAborted()
    }
  }

  #others(): string[] {
    const { own, others } = this.#options.place
    const all = new Set([...others.map(({ client }) => client), ...(this.#folder?.notes.clients ?? [])])
    return [...all].filter((client) => client !== own.client)
  }

  #clients(): string[] {
    return [this.#options.place.own.client, ...this.#others()]
  }

  #url(): string {
    const options = new URLSearchParams({ ...this.#tls, ...(this.#cluster && { cluster: this.#cluster }) })
    return `${this.#tls ? 'etcds' : 'etcd'}://${this.#clients().join(',')}?${options}`
  }

  /** Resolves with false when the node stops. */
  #pause(ms: number): Promise<boolean> {
    const { signal } = this.#closing
    return sleep(ms, undefined, { signal, ref: true }).then(
      () => true,
      () => false
    )
  }

  #solved(): void {
    if (this.#process) this.#trouble = this.#votes ? null : NO_VOTE
  }

  /** Says what is waited for, at once when it changes and now and then while it lasts. */
  #remind(reason: string): void {
    const now = performance.now()
    if (reason === this.#trouble && now - this.#remindedAt < REMIND_MS) return
    this.#trouble = reason
    this.#remindedAt = now
    this.#options.logger.warn({}, reason)
  }
}

export const schemeOf = ({ tlsCert }: Pick<Config, 'tlsCert'>) => (tlsCert === '' ? 'http' : 'https')

/** The id of the own member. Data that was made by hand has no notes. */
async function ownId(
  etcd: MemberClient,
  { list }: EtcdMembers,
  client: string,
  peerUrl: string
): Promise<string | undefined> {
  const here: EtcdMember | undefined = list.find(({ peerURLs }) => peerURLs.includes(peerUrl))
  if (here) return here.ID
  const answer = await etcd.look(client)
  return answer && 'asked' in answer ? answer.asked : undefined
}

/** Rejects with SEATA_STORE_OPEN_FAILED if etcd is missing or too old. */
async function checkVersion(): Promise<void> {
  const installed = await promisify(execFile)('etcd', ['--version']).catch((error: NodeJS.ErrnoException) => error)
  const refuse = (why: string) => new SeataError('SEATA_STORE_OPEN_FAILED', ['etcd:DIR', why])
  if (installed instanceof Error) {
    if (installed.code !== 'ENOENT') throw refuse(`etcd --version fails: ${installed.message}`)
    throw refuse(
      'there is no etcd on the PATH. Install a version from 3.4 to 3.6 (Debian: apt-get install etcd-server; macOS: brew install etcd), or name a running one with --kv etcd://HOST:PORT'
    )
  }
  const [, major, minor] = /etcd Version: (\d+)\.(\d+)/.exec(installed.stdout) ?? []
  if (Number(major) !== OLDEST[0] || Number(minor) < OLDEST[1])
    throw refuse(`etcd ${major}.${minor} is installed, but a version from 3.4 to 3.6 is needed`)
}
