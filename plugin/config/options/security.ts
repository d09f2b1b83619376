// The options that protect a process; see docs/security.md.
import type { Option } from './option.ts'

const TLS_MODES = ['optional', 'required', 'verified'] as const

const HOST = '(\\[[0-9A-Fa-f:.]+\\]|[A-Za-z0-9_.-]+)(:[0-9]{1,5})?'

function file<Key extends string>(key: Key, doc: string) {
  return { key, type: 'string', default: '', form: 'the path of a file', doc } as const
}

export const SECURITY_OPTIONS = [
  {
    key: 'tls',
    type: 'string',
    default: 'optional',
    values: TLS_MODES,
    doc: 'With a certificate: `optional` accepts plain connections as well, `required` only encrypted ones, and `verified` only those with a certificate of `tlsCa`.'
  },
  {
    key: 'tlsClients',
    type: 'string',
    default: '',
    values: [...TLS_MODES, ''],
    form: `one of ${TLS_MODES.join(', ')}`,
    doc: 'The same for Seata clients alone: those in Java and Go do not speak TLS, and need `optional` or a tunnel. Default: as `tls`.',
    of: ['start', 'gateway']
  },
  file(
    'tlsCert',
    'Certificate of this process, with its chain (PEM). All ports accept encrypted connections then. Read again when it changes.'
  ),
  file('tlsKey', 'Private key of the certificate (PEM). Default: it is in the file of the certificate.'),
  file(
    'tlsCa',
    'Certificates of the authorities that sign those of other processes and of clients (PEM). Default: those that Node.js trusts.'
  ),
  file(
    'access',
    'Users, tokens and rules for clients (YAML or JSON). Without it, everybody who reaches a port may use it. Read again when it changes.'
  ),
  file(
    'auditLog',
    'Records every action and every refused access here, as lines of JSON. `-` writes them to the standard output.'
  ),
  {
    key: 'allowedHosts',
    type: 'string',
    holds: 'addresses',
    default: '',
    pattern: `^(${HOST}(,${HOST})*)?$`,
    form: 'NAME,NAME:PORT,…',
    doc: 'Further names under which browsers reach this server, such as that of a proxy. Without logins, requests from pages of other origins are refused.'
  },
  {
    key: 'checkHost',
    type: 'boolean',
    default: false,
    doc: 'Also refuses requests whose `Host` is neither an IP address, nor a name of this machine, nor in `allowedHosts`. This applies to programs too.'
  },
  {
    key: 'acceptedClusterKey',
    type: 'string',
    holds: 'secret',
    default: '',
    doc: 'Another cluster key that is accepted too, to change the key while the cluster runs.'
  }
] as const satisfies readonly Option[]
