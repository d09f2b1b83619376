// Routes beside real Java services, which say nothing about their work: a proxy, optional calls, and reads that write.
import proxy from '@fastify/http-proxy'
import { migrate } from '../../plugin/client/index.ts'
import { findTool } from '../interop/processes.ts'
import { atTest } from '../plugin/client/at/harness.ts'
import { createService, HOUR_MS, TRANSACTIONAL } from '../plugin/client/routes/service.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { buildJavaClient, Dialogue } from './java-client.ts'

atTest(
  'no work of a failed call commits, whether Java is the caller or the called service',
  async (t, database) => {
    const address = `127.0.0.1:${database.port}`
    const classPath = await buildJavaClient(temporaryDirectory(t))
    function start(program: string): Dialogue {
      const java = new Dialogue(findTool('java'), ['-XX:TieredStopAtLevel=1', '-cp', classPath, program, address])
      t.teardown(() => java.child.kill('SIGKILL'))
      return java
    }
    const backend = start('Backend')
    const upstream = `http://127.0.0.1:${await backend.ask('port')}`
    async function fateOf(amount: number): Promise<string> {
      const find = () => backend.lines.find((line) => new RegExp(`^(commit|rollback) ${amount}$`).test(line))
      await eventually(() => find() !== undefined, 'phase two')
      return find()!.split(' ')[0]!
    }
    const plain = database.pool(4)
    await plain.query('CREATE TABLE note (name TEXT PRIMARY KEY)')
    await migrate(plain, { mode: 'xa' })
    const { app, listen } = await createService(t, address, { propagateTo: [upstream], trust: () => true })
    const db = app.seata.xa(plain)
    const note = (name: string) => db.query('INSERT INTO note VALUES ($1)', [name])
    const commitIf = ({ body }: { body: Buffer }) => JSON.parse(String(body)).code === 'paid'
    const options = { commitIf, methods: ['POST'], timeout: HOUR_MS }
    await app.register(proxy, app.seata.proxied({ upstream, prefix: '/proxy', destroyAgent: true }, options))
    app.all('/optional/:name/*', TRANSACTIONAL, async ({ params }: any) => {
      await note(params.name)
      await app.seata.mayFail(() => fetch(`${upstream}/${params['*']}`, { method: 'POST' })).catch(() => {})
    })
    app.get('/deduct/:name', async ({ params }: any) => void (await note(params.name).catch(() => {})))
    app.get('/read', async () => (await db.query('SELECT 1')).rows)
    const origin = await listen()
    const post = async (path: string) => (await app.inject().post(path)).statusCode

    t.deepEqual([await post('/proxy/1/paid'), await fateOf(1)], [200, 'commit'])
    t.deepEqual([await post('/proxy/2/sold-out'), await fateOf(2)], [200, 'rollback'])

    t.deepEqual([await post('/optional/paid/3/paid'), await fateOf(3)], [200, 'commit'])
    t.deepEqual([await post('/optional/lost/4/lost'), await fateOf(4)], [503, 'rollback'])
    t.deepEqual([await post('/optional/broken/5/broken'), await fateOf(5)], [503, 'rollback'])
    for (const ending of ['lost', 'broken']) t.is(await post(`/optional/idle-${ending}/0/${ending}`), 200)

    // Both programs are the application `java`, whose phase two may go to either. So the launcher starts only now.
    const launcher = start('Partner')
    const order = (path: string, fatal = 400) => launcher.ask(`order ${origin}${path} ${fatal}`)
    t.is(await order('/read'), '200 committed')
    t.is(await order('/deduct/deducted'), '400 failed')
    t.is(await order('/optional/java-idle/0/lost'), '200 committed')
    t.is(await order('/optional/java-lost/6/lost', 600), '500 failed')

    const names = async () => (await plain.query('SELECT name FROM note ORDER BY 1')).rows.map(({ name }: any) => name)
    t.deepEqual(await names(), ['idle-broken', 'idle-lost', 'java-idle', 'paid'])
  },
  'postgres'
)
