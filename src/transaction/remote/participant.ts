import { checkFunction, checkRecord, invalidOption, subscribed } from '../../platform/base/index.ts'
import type { TransactionId } from '../../protocols/atomic-commit/index.ts'
import { runningCall } from '../../rpc/internal.ts'
import { txError } from '../../sql/internal.ts'
import type { Transaction } from '../run/transaction.ts'
import { BRANCH_KEY, callerOf, type Participant, remoteBranchName } from './protocol.ts'
import type { RemoteBranches } from './remote-branches.ts'

/** The methods of a participant. Each receives the caller's transaction, followed by the arguments of the call. */
export type ParticipantMethods = Readonly<
  Record<string, (tx: Transaction, ...values: never[]) => Promise<unknown>>
>

/** The RPC service that `transactions.participant` makes of the methods. */
export type ParticipantOf<Methods> = Participant & {
  readonly [Name in keyof Methods]: Methods[Name] extends (
    tx: Transaction,
    ...values: infer Values
  ) => infer Result
    ? (...values: Values) => Result
    : never
}

/** The caller completes each call at one participant, so a branch of a second one would stay prepared forever. */
const branchesOfCalls = new WeakMap<object, RemoteBranches>()
/** The branches that each `fenbuPart` completes. A service has only one, even if it combines several participants. */
const branchesEndedBy = new WeakMap<object, RemoteBranches>()

/** Creates the RPC service of a participant. Branch names from the wire end up in SQL, so they are validated here. */
export function participantOf<Methods extends ParticipantMethods>(
  branches: RemoteBranches,
  methods: Methods,
): ParticipantOf<Methods> {
  checkRecord('participant', 'methods', methods, 'an object of functions')
  const offered = Object.entries(methods).map(([method, work]) => {
    checkFunction('participant', method, work)
    async function handler(this: Partial<Participant> | undefined, ...values: never[]): Promise<unknown> {
      const call = runningCall()
      const name = call?.metadata[BRANCH_KEY]
      if (!call || !isBranchName(name))
        throw txError(
          'TX_NO_CALLER',
          `${method} was called outside of a transaction: call it as service.in(tx).${method}()`,
        )
      if ((branchesOfCalls.get(call) ?? branches) !== branches) {
        const text = `${method} belongs to a second participant in one call of ${callerOf(name)}: provide it as a service of its own, and let the caller call both`
        throw txError('TX_NESTED', text)
      }
      if (this?.fenbuPart && (branchesEndedBy.get(this.fenbuPart) ?? branches) !== branches) {
        const text = `${method} shares a service with another participant, which cannot complete its branch of ${callerOf(name)}: provide each as a service of its own`
        throw txError('TX_NESTED', text)
      }
      branchesOfCalls.set(call, branches)
      return branches.prepare(name, call.signal, (tx) => subscribed(work.call(methods, tx.view, ...values)))
    }
    return [method, handler]
  })
  const fenbuPart: Participant['fenbuPart'] = async (wanted, gid, secret) => {
    const name = remoteBranchName(gid, secret)
    if (!isBranchName(name)) throw invalidOption('fenbuPart', 'gid', gid, 'a transaction id')
    if (wanted === 'prepared') return (await branches.isPrepared(name)) ? wanted : 'absent'
    if (wanted === 'committed' || wanted === 'rolled back') return branches.end(name, wanted)
    throw invalidOption('fenbuPart', 'wanted', wanted, 'prepared, committed or rolled back')
  }
  branchesEndedBy.set(fenbuPart, branches)
  return { ...Object.fromEntries(offered), fenbuPart }
}

function isBranchName(name: string | undefined): name is TransactionId {
  return name !== undefined && callerOf(name) !== undefined
}
