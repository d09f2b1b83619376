// The sentences that name the cause of a trace, in Chinese. The server sends them in English.

/** @type {Record<keyof typeof import('../../../admin/traces/sentences.ts').SENTENCES, string>} */
export const CAUSES_ZH = {
  commit: '{service} 提交 {resource} 用了 {part} 毫秒（共 {total} 毫秒）',
  rollback: '{service} 回滚 {resource} 用了 {part} 毫秒（共 {total} 毫秒）',
  retried: '{service} 处理 {resource} 用了 {part} 毫秒（共 {total} 毫秒），期间因 {error} 重试',
  application: '有 {part} 毫秒（共 {total} 毫秒）花在 {application} 或尚未注册分支的服务中',
  until: '到 {service} 完成一阶段为止，经过了 {part} 毫秒（共 {total} 毫秒）',
  after: '{service} 开始一阶段之后，经过了 {part} 毫秒（共 {total} 毫秒）',
  between: '从 {began} 开始一阶段到 {finished} 完成一阶段，经过了 {part} 毫秒（共 {total} 毫秒）',
  contended: '{service} 处理或等待行锁期间，经过了 {part} 毫秒（共 {total} 毫秒）',
  untimed: '有 {part} 毫秒（共 {total} 毫秒）花在没有时间记录的分支中',
  gateway: '网关和网络用了 {part} 毫秒（共 {total} 毫秒）',
  delay: '因热点行排队用了 {part} 毫秒（共 {total} 毫秒）',
  leader: '等待主节点用了 {part} 毫秒（共 {total} 毫秒）',
  lost: '{node} 失联，等待主节点用了 {part} 毫秒（共 {total} 毫秒）',
  coordinator: '协调者用了 {part} 毫秒（共 {total} 毫秒）',
  java: 'Java 服务器用了 {part} 毫秒（共 {total} 毫秒）',
  store: '存储用了 {part} 毫秒（共 {total} 毫秒）',
  locks: '等待行锁用了 {part} 毫秒（共 {total} 毫秒）',
  row: '等待行 {row} 用了 {part} 毫秒（共 {total} 毫秒）',
  unknown: '有 {part} 毫秒（共 {total} 毫秒）花在已缺失的 Span 中',
  outline: '有 {part} 毫秒（共 {total} 毫秒）花在 {application} 或未采样的请求中',
  conflict: '行 {row} 被 {holder} 锁定，事务因此回滚',
  locked: '{resource} 中有一行被锁定，事务因此回滚',
  timeout: '已超时：{application} 在 {total} 毫秒内没有提交或回滚',
  requested: '{application} 请求了回滚',
  branchFailed: '因分支失败而回滚',
  operator: '运维人员要求回滚',
  rolledBack: '事务已决定回滚',
  stuck: '{service} 尚未完成 {resource} 的二阶段：{error}',
  refused: '开启事务被拒绝：{error}'
}
