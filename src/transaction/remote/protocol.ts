import { createHash } from 'node:crypto'
import { parseTransactionId, type TransactionId } from '../../atomic-commit/index.ts'

/** In the metadata of a call: the name of the part that it is to prepare. */
export const BRANCH_KEY = 'fenbu-part'

export type BranchOutcome = 'committed' | 'rolled back'

/** What a service has beside its own methods if it takes part in the transactions of its callers. */
export interface Participant {
  /**
   * Called by `transactions.service` alone. Asks whether a part is `prepared`, or brings it to an end; answers with the
   * state that it is in then, which is `absent` if it should be prepared and is not.
   */
  fenbuPart(
    wanted: 'prepared' | BranchOutcome,
    gid: string,
    secret: string,
  ): Promise<'absent' | 'prepared' | BranchOutcome>
}

/** 71 bits. MariaDB takes 64 bytes for the whole name. */
const TAG_LENGTH = 12
const BRANCH_NAME = /^[A-Za-z\d]{12}\/([\w-]+\/\d+\/\d+)$/
const NAME_LENGTH_MAX = 64

/** `TAG/GID`. Everybody may see it; only who knows the secret can end the part. */
export function remoteBranchName(gid: string, secret: string): string {
  const digest = createHash('sha256').update(`${gid} ${secret}`).digest('base64')
  return `${digest.replace(/\W/g, '').slice(0, TAG_LENGTH)}/${gid}`
}

/** The transaction of another service that a part is for; undefined if this is not the name of such a part. */
export function callerOf(name: string): TransactionId | undefined {
  if (name.length > NAME_LENGTH_MAX) return undefined
  const gid = BRANCH_NAME.exec(name)?.[1] as TransactionId | undefined
  return gid && parseTransactionId(gid) && gid
}
