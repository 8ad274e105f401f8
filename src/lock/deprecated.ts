// Old names, and internals that a release exported. They stay importable, but are not part of the documented API.
export {
  /** @deprecated Use `isTokenCurrent`. */
  isTokenCurrent as isCovered,
  /** @deprecated Internal. */
  lockError,
} from './core/index.ts'
