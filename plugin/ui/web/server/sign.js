// Signs requests with the cluster's key, as gateway/http/signature.ts checks them. Browsers offer their own HMAC only
// over HTTPS, so a library computes it.
import { hmac } from '@noble/hashes/hmac.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js'

/**
 * @param {string} key
 * @param {string} path on the server that checks it
 * @param {number} now Unix ms
 */
export function authorization(key, path, now) {
  const mac = bytesToHex(hmac(sha256, utf8ToBytes(key), utf8ToBytes(`POST ${path} ${now}`)))
  return `Seata ${now}:${mac}`
}
