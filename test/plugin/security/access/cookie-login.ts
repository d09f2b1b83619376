// Logs in and out at a running server, as a browser does.
import { PASSWORD } from '../access-files.ts'

export const askLogin = (url: string, route = 'session') =>
  fetch(`${url}/api/v1/auth/${route}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ username: 'vera', password: PASSWORD })
  })

/** Resolves with the cookie. */
export const logIn = async (url: string) => (await askLogin(url)).headers.getSetCookie()[0]!.split(';')[0]!

export const askLogout = (url: string, cookie: string) =>
  fetch(`${url}/api/v1/auth/session`, { method: 'DELETE', headers: { cookie } })

export const logOut = async (url: string, cookie: string) => (await askLogout(url, cookie)).json()

/** The status of a route that needs a login. */
export const statusWith = async (url: string, cookie: string) =>
  (await fetch(`${url}/api/v1/events?local=true`, { headers: { cookie } })).status
