// The login of the pages in a real browser: by keyboard and on a phone, in two languages, and what each role sees.
import { writeFileSync } from 'node:fs'
import test, { type ExecutionContext } from 'ava'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import { oidcRules, startProvider } from '../plugin/security/access/oidc-server.ts'
import { accessFile, PASSWORD } from '../plugin/security/access-files.ts'
import { startApp } from '../support/app.ts'
import { runCommand } from '../support/command.ts'
import { eventually } from '../support/eventually.ts'
import { freePort } from '../support/ports.ts'
import { ServerProcess } from '../support/processes.ts'
import { SqlServer } from '../support/sql-server.ts'
import { closeBrowser, open, violations } from './browser.ts'
import { RESOURCE, startCoordinator } from './coordinator.ts'

test.after.always(closeBrowser)

async function start(t: ExecutionContext) {
  const { url, client } = await startCoordinator(t, { access: accessFile(t) })
  const { xid } = await client.begin('create-order')
  await client.register(xid, RESOURCE, BranchType.AT, 'stock:1')
  return { url, xid }
}

test.serial('an operator logs in by keyboard, acts under the own name, and logs out', async (t) => {
  const { url, xid } = await start(t)
  const { page, problems } = await open(t, `${url}#/transactions/${encodeURIComponent(xid)}`)
  await page.getByLabel('Username').waitFor()
  t.is(await page.evaluate('document.activeElement.name'), 'username')
  t.deepEqual(await violations(page), [])
  await page.keyboard.type('oleg')
  await page.keyboard.press('Tab')
  await page.keyboard.type('a guess')
  await page.keyboard.press('Enter')
  await page.getByText('Invalid username or password.').waitFor()
  await page.getByLabel('Password').fill(PASSWORD)
  await page.keyboard.press('Enter')
  await page.getByRole('button', { name: 'Roll back' }).click()
  const dialog = page.getByRole('dialog')
  await dialog.getByText('This is recorded under your name: oleg').waitFor()
  await dialog.getByLabel('Reason').fill('the application is gone')
  const act = page.waitForRequest(/\/act$/)
  await dialog.getByRole('button', { name: 'Roll back' }).click()
  await page.getByText('Done: Roll back.').waitFor()
  t.false('authorization' in (await act).headers(), 'the cookie says who acts')
  await page.getByRole('button', { name: 'Log out' }).click()
  await page.getByLabel('Username').waitFor()
  t.deepEqual(
    // The browser notes each answer that asks for the login, and that the transaction has ended.
    problems.filter((text) => !/401|404/.test(text)),
    []
  )
})

test.serial('a viewer on a phone sees everything, and no actions', async (t) => {
  const { url, xid } = await start(t)
  const { page } = await open(t, url, { width: 360, height: 700, locale: 'zh-CN' })
  await page.getByLabel('用户').fill('vera')
  await page.getByLabel('密码').fill(PASSWORD)
  const tooWide = 'document.documentElement.scrollWidth > document.documentElement.clientWidth'
  t.false(await page.evaluate(tooWide))
  await page.getByRole('main').getByRole('button', { name: '登录' }).click()
  await page.getByRole('button', { name: '退出登录' }).waitFor()
  t.false(await page.evaluate(tooWide))
  await page.goto(`${url}#/transactions/${encodeURIComponent(xid)}`)
  await page.getByText('stock:1').first().waitFor()
  t.is(await page.getByRole('group', { name: '操作' }).count(), 0)
})

test.serial('a login at the provider of the organization leads back to the pages', async (t) => {
  const access = accessFile(t)
  const { url } = await startCoordinator(t, { access })
  const issuer = await startProvider(t, new URL('../api/v1/auth/callback', url).href)
  writeFileSync(access, JSON.stringify({ oidc: oidcRules(issuer) }))
  const ways = async () =>
    ((await (await fetch(new URL('../api/v1/overview', url))).json()) as { login: string[] }).login
  await eventually(async () => (await ways()).join() === 'oidc', 'the file is read again')

  const { page } = await open(t, url)
  const logIn = async (name: string) => {
    await page.getByRole('button', { name: 'Log in with SSO' }).click()
    await page.locator('[name=login]').fill(name)
    await page.locator('[name=password]').fill('any')
    await page.locator('[type=submit]').click()
    await page.locator('[type=submit]').click()
  }
  await logIn('nils')
  await page.getByText('none of your groups has a role').waitFor()
  await page.context().clearCookies({ domain: 'localhost' })
  await logIn('olga')
  await page.getByTitle('olga: Operator').waitFor()
  await page.getByText('No problems').waitFor()
  t.is(page.url(), url)
})

test.serial('without users, the page names the command, whose link logs in and leaves the address', async (t) => {
  const { app } = await startApp(t, { routesAddress: '0.0.0.0:0' })
  const { page } = await open(t, `${app.seata.routesUrl}/ui/#/overview?ticket=old`)
  await page.getByText('This link is wrong, or has expired.').waitFor()
  await page.getByText('fastify-seata console').waitFor()
  t.deepEqual(await violations(page), [])
  const [link] = await runCommand(['console', '--at', app.seata.routesUrl, '--by', 'kim'])
  await page.goto(link!)
  await page.getByText('kim', { exact: true }).waitFor()
  await page.getByRole('heading', { name: 'Overview' }).waitFor()
  t.is(page.url(), `${app.seata.routesUrl}/ui/#/overview`)
  await page.goto(`${page.url()}?ticket=another`)
  await page.getByText('This link is wrong, or has expired. You are still logged in as kim.').waitFor()
})

test.serial('a login outlasts a restart without the database, and a logout that is not stored says so', async (t) => {
  const database = await SqlServer.start(t, 'PostgreSQL')
  const [kv, port] = [await database.createDatabase(), String(await freePort())]
  const start = ['start', '--kv', kv, '--access', accessFile(t), '--port', '0', '--http-port', port]
  const first = new ServerProcess(t, start)
  await first.ready()
  const url = `http://127.0.0.1:${port}/ui/`
  const [link] = await runCommand(['console', '--at', `127.0.0.1:${port}`, '--by', 'kim'])
  const { page } = await open(t, url)
  await page.getByLabel('Username').fill('oleg')
  await page.getByLabel('Password').fill(PASSWORD)
  await page.keyboard.press('Enter')
  await page.getByText('No problems').waitFor()

  await first.kill('SIGTERM')
  await database.kill()
  const second = new ServerProcess(t, start)
  await page
    .getByRole('alert')
    .getByText(/This server is not ready.*the store does not answer/)
    .waitFor()
  const { page: other } = await open(t, link!, { locale: 'zh-CN' })
  await other.getByText(/会自动为你登录。 此服务器尚未就绪.*存储没有响应；[^a-z]+$/).waitFor()
  await database.start()
  await second.ready()
  await page.getByText('No problems').waitFor()
  await page.getByTitle('oleg: Operator').waitFor()
  await other.getByText('kim', { exact: true }).waitFor()

  await database.kill()
  await page.getByRole('button', { name: 'Log out' }).click()
  await page.getByText('A copy of its cookie may still work.').waitFor()
  await t.notThrowsAsync(page.getByLabel('Username').waitFor())
})
