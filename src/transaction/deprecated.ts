// Earlier names of public members. They stay importable, but are not part of the documented API.
export {
  /** @deprecated Use `endRemoteBranch`. */
  endRemoteBranch as endCalledPart,
} from './coordinator/in-doubt.ts'
export type {
  /** @deprecated Use `HeldLocks`. */
  HeldLocks as Held,
} from './resource/resource-manager.ts'
