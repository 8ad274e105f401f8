// Internals that a release exported. They stay importable, but are not part of the documented API.
export {
  /** @deprecated Internal. */
  storageError,
} from './errors.ts'
export {
  /** @deprecated Internal. */
  encodeEpoch,
  /** @deprecated Internal. */
  LocalLog,
} from './local-log.ts'
