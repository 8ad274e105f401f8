import { createHash } from 'node:crypto'
import { parseTransactionId, type TransactionId } from '../../protocols/atomic-commit/index.ts'

/** Metadata key for the name of the branch that a call must prepare. */
export const BRANCH_KEY = 'fenbu-part'

export type BranchOutcome = 'committed' | 'rolled back'

/** The extra method of a service that takes part in its callers' transactions. */
export interface Participant {
  /**
   * Called only by `transactions.service`. Checks whether a branch is `prepared`, or commits or rolls it back. Returns
   * the resulting state, or `absent` if the check finds no prepared branch.
   */
  fenbuPart(
    wanted: 'prepared' | BranchOutcome,
    gid: string,
    secret: string,
  ): Promise<'absent' | 'prepared' | BranchOutcome>
}

/** 71 bits. MariaDB limits the whole name to 64 bytes. */
const TAG_LENGTH = 12
const BRANCH_NAME = /^[A-Za-z\d]{12}\/([\w-]+\/\d+\/\d+)$/
const NAME_LENGTH_MAX = 64

/** `TAG/GID`. The name is public; completing the branch requires the secret from which the tag is derived. */
export function remoteBranchName(gid: string, secret: string): string {
  const digest = createHash('sha256').update(`${gid} ${secret}`).digest('base64')
  return `${digest.replace(/\W/g, '').slice(0, TAG_LENGTH)}/${gid}`
}

/** The caller's transaction id in the name of a remote branch. Undefined for any other name. */
export function callerOf(name: string): TransactionId | undefined {
  if (name.length > NAME_LENGTH_MAX) return undefined
  const gid = BRANCH_NAME.exec(name)?.[1] as TransactionId | undefined
  return gid && parseTransactionId(gid) && gid
}
