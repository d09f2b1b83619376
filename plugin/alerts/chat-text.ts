// Formats an alert as plain text for a chat.
import type { Alert } from './alert.ts'

const LOOK_ALIKES: Readonly<Record<string, string>> = { '<': '＜', '>': '＞', '@': '＠', '](': ']（' }

/**
 * Alerts contain names from clients, and chats find mentions and links even in plain text: `<@id>`, `<at …>`,
 * `<!channel>`, `@all`, `[text](url)`. Most have no way to escape them, so these characters are replaced by their
 * full-width forms.
 */
export function withoutMarkup(text: string): string {
  return text.replace(/[<>@]|\]\(/g, (markup) => LOOK_ALIKES[markup]!)
}

/**
 * The text always begins with `[Seata]`, for chat robots that require a keyword. If it is too long, the details are cut
 * off first.
 */
export function chatText({ title, text, cluster, console }: Alert, maxBytes: number): string {
  const end = clipped(`\nCluster: ${withoutMarkup(cluster)}${console ? `\n${console}` : ''}`, maxBytes / 2)
  return clipped(withoutMarkup(`[Seata] ${title}\n${text}`), maxBytes - Buffer.byteLength(end)) + end
}

function clipped(text: string, maxBytes: number): string {
  if (Buffer.byteLength(text) <= maxBytes) return text.toWellFormed()
  // `encodeInto` writes only whole characters.
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(maxBytes - Buffer.byteLength('…')))
  return `${text.slice(0, read).toWellFormed()}…`
}
