import { type CallerCause, callerCauseOf } from '../../governance/internal.ts'
import { DefinedError, RemoteError, type RemoteFailure } from '../core/index.ts'

/**
 * Adds `causedBy` to the details of an error that one caller's deadline or key caused. Peers that do not know the field
 * ignore it. Details that belong to the application stay as they are.
 */
export function withCallerCause(failure: RemoteFailure, error: unknown, ownDetails?: object): RemoteFailure {
  const causedBy = callerCauseOf(error)
  if (causedBy === undefined || failure.details !== ownDetails || error instanceof DefinedError)
    return failure
  return { ...failure, details: { ...ownDetails, causedBy } }
}

/** Reads `causedBy` of a provider's error. The deadline is an excuse only for a call whose timeout is shortened. */
export function remoteCallerCause(error: unknown, shortened: boolean): CallerCause | undefined {
  if (!(error instanceof RemoteError)) return undefined
  const causedBy = (error.details as { readonly causedBy?: unknown } | null | undefined)?.causedBy
  return causedBy === 'key' || (causedBy === 'deadline' && shortened) ? causedBy : undefined
}
