// The options of alerts; see docs/alerts.md.
import type { Option } from '../option.ts'

const URL_PATTERN = '^(https?://.+)?$'

export const ALERT_OPTIONS: readonly Option[] = [
  {
    key: 'alertUrl',
    type: 'string',
    // It may contain a token.
    holds: 'secret-url',
    default: '',
    pattern: URL_PATTERN,
    form: 'http://… or https://…',
    doc: 'Sends [alerts](alerts.md) there, as JSON in a POST request. Set it on all nodes and gateways of a cluster: only one of them sends.'
  },
  {
    key: 'alertSecret',
    type: 'string',
    holds: 'secret',
    default: '',
    doc: 'Secret that signs alerts, so that the receiver knows who has sent them. Prefer the variable, because other users of the machine can see flags.'
  },
  {
    key: 'consoleUrl',
    type: 'string',
    default: '',
    pattern: URL_PATTERN,
    form: 'http://… or https://…',
    doc: 'Address at which people open the web console, such as `https://seata.example.com/ui/`. Alerts link to it. Default: that of this process, if it has one.'
  }
]
