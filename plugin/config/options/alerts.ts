// The options of alerts; see docs/alerts.md.
import type { Option } from './option.ts'

export const FORMAT_NAMES = ['json', 'dingtalk', 'wecom', 'feishu', 'slack', 'alertmanager'] as const
export type FormatName = (typeof FORMAT_NAMES)[number]

const URL_PATTERN = '^(https?://.+)?$'

export const ALERT_OPTIONS = [
  {
    key: 'alertUrl',
    type: 'string',
    // It may contain a token.
    holds: 'secret-url',
    default: '',
    pattern: URL_PATTERN,
    form: 'http://… or https://…',
    doc: 'Sends [alerts](alerts.md) there: to a webhook, a chat robot or Alertmanager. Set it on all nodes and gateways of a cluster: only one of them sends.'
  },
  {
    key: 'alertFormat',
    type: 'string',
    default: 'auto',
    values: ['auto', ...FORMAT_NAMES],
    doc: 'The [format of alerts](alerts.md#receivers). auto: that of DingTalk, WeCom, Feishu or Slack if `alertUrl` is one of their addresses, otherwise json.'
  },
  {
    key: 'alertSecret',
    type: 'string',
    holds: 'secret',
    default: '',
    doc: 'Secret that signs alerts, so that the receiver knows who has sent them. For DingTalk and Feishu, the signing secret of the robot. Prefer the variable, because other users of the machine can see flags.'
  },
  {
    key: 'consoleUrl',
    type: 'string',
    default: '',
    pattern: URL_PATTERN,
    form: 'http://… or https://…',
    doc: 'Address at which people open the web console, such as `https://seata.example.com/ui/`. Alerts link to it. Default: that of this process, if it has one.'
  }
] as const satisfies readonly Option[]
