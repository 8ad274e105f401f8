// Internals that a release exported. They stay importable, but are not part of the documented API.
export {
  /** @deprecated Internal. */
  mqClientError,
} from './internal.ts'
