// A single real ZooKeeper server. It can be killed, and restarted with or without its data.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../support/ports.ts'

/** Where Debian's package puts it. */
export const JAR = '/usr/share/java/zookeeper.jar'

export class ZooKeeperServer {
  readonly port: number
  readonly #directory = mkdtempSync(join(tmpdir(), 'seata-zookeeper-'))
  #process: ChildProcess | null = null

  private constructor(port: number) {
    this.port = port
  }

  static async start(): Promise<ZooKeeperServer> {
    if (!existsSync(JAR)) throw new Error(`there is no ${JAR}: install ZooKeeper (Debian: apt-get install zookeeper)`)
    const server = new ZooKeeperServer(await freePort())
    server.start()
    return server
  }

  start(): void {
    const config = join(this.#directory, 'zoo.cfg')
    const data = join(this.#directory, 'data')
    writeFileSync(config, `dataDir=${data}\nclientPort=${this.port}\nclientPortAddress=127.0.0.1\ntickTime=2000\n`)
    const options = ['-Xmx128m', '-XX:TieredStopAtLevel=1', '-Dzookeeper.admin.enableServer=false']
    const args = [...options, '-cp', JAR, 'org.apache.zookeeper.server.ZooKeeperServerMain', config]
    this.#process = spawn('java', args, { stdio: 'ignore' })
  }

  async kill(): Promise<void> {
    const child = this.#process
    if (!child || child.exitCode !== null || child.signalCode !== null) return
    const exited = once(child, 'exit')
    child.kill('SIGKILL')
    await exited
  }

  /** The server must not run. */
  forget(): void {
    rmSync(join(this.#directory, 'data'), { recursive: true, force: true })
  }

  async end(): Promise<void> {
    await this.kill()
    rmSync(this.#directory, { recursive: true, force: true })
  }
}
