// Which keys of configuration files hold secrets. Their values are read with more care, and no message quotes them.

/**
 * Our own secrets, those of the access file, and those of Seata's settings that are used: the logins of registries and
 * of Nacos.
 */
const SECRET_KEY =
  /(^|\.)((accepted)?clusterkey|alert(secret|url))$|^oidc\.clientsecret$|^clients\.keys\..*\.secret$|(registry\.|config\.nacos\.).*(password|token)$/

/** @param key with its blocks, as in `seata.registry.nacos.password`, however its words are joined */
export function isSecretKey(key: string): boolean {
  return SECRET_KEY.test(key.toLowerCase().replace(/[-_\s]/g, ''))
}

/**
 * Whether a comment in the place of a secret is probably the secret itself: one word of ASCII, directly after the sign.
 */
export function looksLikeSecret(comment: string): boolean {
  return /^[!-~]+(\s*$|\s+#)/.test(comment)
}
