/** Adapter for `Date` and Node's `Buffer`, which the pure zone cannot name. */
export interface HostTypes {
  /** Milliseconds since 1970, NaN for an invalid date; undefined if the value is no date. */
  toMs(value: object): number | undefined
  fromMs(ms: number): object
  isBuffer(value: object): value is Uint8Array
  /** Copies the bytes into a new `Buffer`. */
  toBuffer(bytes: Uint8Array): Uint8Array
  /** True to write a `Buffer` as its extension type, false to write it as plain binary. Both forms are always read. */
  readonly tagsBuffers: boolean
}
