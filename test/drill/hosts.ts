// Hosts as network namespaces on a switch of their own. The machine's network is not changed, and no host has a way out.
import { type ChildProcessWithoutNullStreams, execFileSync, spawn, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import type { TestContext } from '../support/context.ts'
import { temporaryDirectory } from '../support/directory.ts'

/** With its path, because node_modules has another program of this name. */
const NFT = '/usr/sbin/nft'
const TRIAL = `mount -t tmpfs none /run && ip netns add trial && ip link add switch type bridge && ${NFT} add table ip t`

/** Whether this machine lets us make hosts. */
export const CAN_ISOLATE =
  process.getuid?.() === 0 && existsSync(NFT) && spawnSync('unshare', ['-nm', 'sh', '-c', TRIAL]).status === 0

export class Program {
  readonly child: ChildProcessWithoutNullStreams
  readonly ended: Promise<number | null>
  output = ''

  constructor(child: ChildProcessWithoutNullStreams) {
    this.child = child
    this.ended = once(child, 'close').then(([code]) => code)
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (this.output += text))
  }

  stop(signal: NodeJS.Signals): Promise<number | null> {
    this.child.kill(signal)
    return this.ended
  }
}

export class Host {
  readonly address: string
  readonly folder: string
  readonly space = `seata-${randomBytes(4).toString('hex')}`
  readonly #t: TestContext

  constructor(t: TestContext, address: string) {
    this.#t = t
    this.address = address
    this.folder = temporaryDirectory(t)
    execFileSync('ip', ['netns', 'add', this.space])
    t.teardown(() => void execFileSync('ip', ['netns', 'delete', this.space]))
    this.ip('link set lo up')
  }

  ip(...lines: string[]): void {
    execFileSync('ip', ['-n', this.space, '-batch', '-'], { input: `${lines.join('\n')}\n` })
  }

  nft(rules: string): void {
    execFileSync('ip', ['netns', 'exec', this.space, NFT, '-f', '-'], { input: `${rules}\n` })
  }

  /** From now on, only packets from and to these addresses or networks are lost. */
  lose(...others: string[]): void {
    const chain = (hook: string, side: string) =>
      `chain ${hook} { type filter hook ${hook} priority -300; ${others.map((other) => `ip ${side} ${other} drop;`).join(' ')} }`
    this.nft(
      `table ip lose\ndelete table ip lose\ntable ip lose {\n${chain('prerouting', 'saddr')}\n${chain('postrouting', 'daddr')}\n}`
    )
  }

  start(command: readonly string[], variables: NodeJS.ProcessEnv = {}): Program {
    const env = { PATH: `${process.env.PATH}:/usr/sbin`, HOME: process.env.HOME, ...variables }
    // It also ends if the test is interrupted.
    const args = ['netns', 'exec', this.space, 'setpriv', '--pdeathsig', 'KILL', ...command]
    const program = new Program(spawn('ip', args, { cwd: this.folder, env }))
    this.#t.teardown(() => program.stop('SIGKILL'))
    return program
  }

  async run(...command: string[]): Promise<{ ok: boolean; output: string }> {
    const program = this.start(command)
    return { ok: (await program.ended) === 0, output: program.output }
  }

  /** What `docker run -p` makes: the same private address on every host, masquerading, and forwarded ports. */
  container(...ports: number[]): Host {
    const inner = new Host(this.#t, '172.17.0.2')
    this.ip(
      `link add docker0 type veth peer name eth0 netns ${inner.space}`,
      'addr add 172.17.0.1/16 dev docker0',
      'link set docker0 up'
    )
    inner.ip('addr add 172.17.0.2/16 dev eth0', 'link set eth0 up', `route add ${Network.ALL} via 172.17.0.1`)
    execFileSync('ip', ['netns', 'exec', this.space, 'sh', '-c', 'echo 1 > /proc/sys/net/ipv4/ip_forward'])
    this.nft(`table ip docker {
      chain pre { type nat hook prerouting priority -100; ip daddr ${this.address} tcp dport { ${ports} } dnat to ${inner.address}; }
      chain post { type nat hook postrouting priority 100; ip saddr ${inner.address} masquerade; }
    }`)
    return inner
  }
}

export class Network {
  static readonly ALL = '10.0.0.0/24'
  readonly #t: TestContext
  readonly #switch: Host

  constructor(t: TestContext) {
    this.#t = t
    this.#switch = new Host(t, '')
    this.#switch.ip('link add switch type bridge', 'link set switch up')
  }

  /** At 10.0.0.N, like those in the manual. */
  host(n: number): Host {
    const host = new Host(this.#t, `10.0.0.${n}`)
    this.#switch.ip(
      `link add port${n} type veth peer name eth0 netns ${host.space}`,
      `link set port${n} master switch up`
    )
    host.ip(`addr add ${host.address}/24 dev eth0`, 'link set eth0 up')
    return host
  }
}
