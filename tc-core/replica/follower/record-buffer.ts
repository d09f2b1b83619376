// Keeps records that arrive over a link while the log is being read: the reader may have passed their indexes just
// before they were written.

/** Maximum size of the buffer (bytes). Further records are dropped and read from the store later. */
const MAX_BYTES = 16 * 1024 * 1024
/** Memory that a buffered record takes besides its bytes. */
const RECORD_BYTES = 256

export class RecordBuffer {
  #records: Buffer[] = []
  #bytes = 0

  /** Copies the record, because its bytes are valid only during this call. */
  add(record: Buffer): void {
    this.#bytes += record.length + RECORD_BYTES
    if (this.#bytes < MAX_BYTES) this.#records.push(Buffer.from(record))
  }

  /** Takes out all records in the order of their arrival. */
  take(): Buffer[] {
    const records = this.#records
    this.#records = []
    this.#bytes = 0
    return records
  }
}
