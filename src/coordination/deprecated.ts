// Internals that a release exported. They stay importable, but are not part of the documented API.
export {
  /** @deprecated Internal. */
  type CallContext,
  /** @deprecated Internal. */
  completeCoordinationUrl,
  /** @deprecated Internal. */
  OPERATION_METHODS,
} from './internal.ts'
