// Types for the part of seek-bzip that is used here; the package has none.
declare module 'seek-bzip' {
  interface Bunzip {
    /**
     * Passes each unpacked byte to `writeByte`. Throws if the input is damaged, and passes on errors of `writeByte`.
     */
    decode(input: Uint8Array, output: { writeByte(byte: number): void }): void
  }
  const bunzip: Bunzip
  export default bunzip
}
