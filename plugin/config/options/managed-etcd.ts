// The options of a node that starts its own etcd; see docs/kv.md.
import type { Option } from './option.ts'

/** Without `etcdPort`, the ports follow that of the link, so several nodes on one machine get different ones. */
export const CLIENT_ABOVE_LINK = 1_000
export const PEER_ABOVE_LINK = 2_000

/** As `etcdCertName`: etcd accepts every certificate of the authorities. */
export const ANY_NAME = '*'

const HOST = '[^\\s,/|]+'

export const ETCD_OPTIONS = [
  {
    key: 'join',
    type: 'string',
    holds: 'addresses',
    default: '',
    pattern: `^(${HOST}(,${HOST})*)?$`,
    form: 'HOST,HOST,… or HOST:PORT,HOST:PORT,…',
    doc: 'With the store `etcd:DIR`: the nodes with which the cluster begins, this one too, by host or by link address. The node listens on its own address in this list unless `host` and `link` are set. See [stores](kv.md#etcd-started-by-the-nodes).',
    commandOnly: true,
    of: ['node']
  },
  {
    key: 'etcdPort',
    type: 'integer',
    default: 0,
    minimum: 0,
    maximum: 65_534,
    doc: 'With the store `etcd:DIR`: port on which every member of etcd serves nodes; the next one is for other members. 0: the port of the link plus 1,000, and plus 2,000.',
    commandOnly: true,
    of: ['node']
  },
  {
    key: 'etcdCertName',
    type: 'string',
    default: '',
    doc: 'With the store `etcd:DIR` and `tlsCa`: etcd accepts only certificates with this DNS name or IP address. Empty: the node finds one that the certificates of all nodes have. `*`: every certificate of `tlsCa`. See [stores](kv.md#who-may-use-this-etcd).',
    commandOnly: true,
    of: ['node']
  }
] as const satisfies readonly Option[]
