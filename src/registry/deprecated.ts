// Old names, and internals that a release exported. They stay importable, but are not part of the documented API.
export {
  /** @deprecated Internal. */
  registryError,
} from './errors.ts'
