// Parses etcd URLs: etcd://[user:pass@]h:p,h:p[?cluster=ID], or etcds://…[?ca=FILE&cert=FILE&key=FILE] for TLS.
import { SeataError } from '../../base/errors.ts'
import { CUT_IN_LOGIN, mayBeCutInLogin, withoutLogin } from '../../base/secrets.ts'
import { TLS_OPTIONS, type TlsFiles, tlsFilesIn } from '../common/tls-files.ts'

export interface EtcdAddress {
  /** HOST:PORT of each member. */
  readonly members: readonly string[]
  /** Null: not encrypted. */
  readonly tls: TlsFiles | null
  readonly login: { readonly name: string; readonly password: string } | null
  /** Id of the cluster; members of another one are not used. Empty: any. */
  readonly cluster: string
  /** The URL without user and password, for logs and messages. */
  readonly url: string
}

const FORM = /^(etcds?):\/\/(?:([^@]*)@)?([^@/?#]+)\/?(?:\?(.*))?$/
const MEMBER = /^(\[[0-9a-fA-F:.]+\]|[^:=[\]\s]+)(?::([0-9]{1,5}))?$/
const DEFAULT_PORT = 2379

/** Throws SEATA_STORE_OPEN_FAILED. The message never contains the user or the password. */
export function readEtcdUrl(url: string): EtcdAddress {
  if (mayBeCutInLogin(url)) throw refused('etcd://…', CUT_IN_LOGIN)
  const [, scheme = '', user, list = '', query = ''] = FORM.exec(url) ?? []
  // With another `@` after the hosts, they are probably part of a password. Only the paths of files may contain one.
  if (scheme === '' || /@/.test(query.replace(/(^|&)(ca|cert|key)=[^&]*/g, ''))) {
    throw refused('etcd://…', 'it has to be etcd://[USER:PASSWORD@]HOST:PORT,HOST:PORT,… (etcds:// for TLS)')
  }
  const shown = withoutLogin(`${scheme}://${list}`)
  const members = list.split(',').map((text) => {
    const [, host, port = DEFAULT_PORT] = MEMBER.exec(text) ?? []
    if (host === undefined || Number(port) > 65535) throw refused(shown, `"${withoutLogin(text)}" is not HOST:PORT`)
    return `${host}:${port}`
  })
  const options = new URLSearchParams(query)
  const cluster = options.get('cluster') ?? ''
  if (!/^[0-9]{0,20}$/.test(cluster))
    throw refused(shown, 'cluster has to be the id of the etcd cluster, a decimal number')
  options.delete('cluster')
  const tls = tlsOf(scheme, options, shown)
  return { members, tls, cluster, login: user === undefined ? null : loginOf(user, shown), url: shown }
}

function tlsOf(scheme: string, options: URLSearchParams, shown: string): TlsFiles | null {
  for (const name of options.keys()) {
    if (!TLS_OPTIONS.some((option) => option === name))
      throw refused(shown, `${name} is not one of the options ${TLS_OPTIONS.join(', ')}, cluster`)
    if (scheme === 'etcd') throw refused(shown, `${name} is for etcds:// only`)
  }
  try {
    return scheme === 'etcd' ? null : tlsFilesIn(options)
  } catch (error) {
    throw refused(shown, (error as Error).message)
  }
}

function loginOf(user: string, shown: string): EtcdAddress['login'] {
  const colon = user.indexOf(':')
  if (colon < 1) throw refused(shown, 'before the @ there has to be USER:PASSWORD')
  try {
    const [name, password] = [user.slice(0, colon), user.slice(colon + 1)].map(decodeURIComponent)
    return { name: name!, password: password! }
  } catch {
    throw refused(shown, 'user and password have to be percent-encoded')
  }
}

function refused(shown: string, why: string): SeataError {
  return new SeataError('SEATA_STORE_OPEN_FAILED', [shown, why])
}
