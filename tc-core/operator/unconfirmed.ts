// Recognizes a commit that an XA branch has never confirmed: see core/transactions/missing-xa.ts. Its status is that of
// a clean commit, because clients know no other, so only the note of the branch's last answer tells.

/** The text of that note. Logs and histories contain it, so it never changes. */
export const UNCONFIRMED_NOTE = 'The commit is unconfirmed: an earlier call may have committed it, or it is lost.'

export const isUnconfirmedNote = ({ kind, text }: { readonly kind: string; readonly text?: string }): boolean =>
  kind === 'answer' && text === UNCONFIRMED_NOTE
