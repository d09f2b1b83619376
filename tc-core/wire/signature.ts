// The signature with which a TM proves at its registration that it knows the secret of an access key.
import { createHmac } from 'node:crypto'

/** The signature of version 4: each step makes the key of the next one. */
export function sign(secret: string, group: string, ip: string, timestamp: string): Buffer {
  const day = new Date(Number(timestamp)).toISOString().slice(0, 10).replaceAll('-', '')
  const steps = [day, 'cn-beijing', 'seata', 'aliyun_v4_request', `${group},${ip},${timestamp}`]
  return steps.reduce<Buffer>(
    (key, text) => createHmac('sha256', key).update(text).digest(),
    Buffer.from(`aliyun_v4${secret}`)
  )
}
