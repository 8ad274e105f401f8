import { isNotExecuted } from '../../platform/base/index.ts'
import { Race } from '../core/index.ts'
import type { GuardedCall } from './guarded-call.ts'

/**
 * Runs an attempt, and a second one from `hedge` if the first becomes slow. The first result wins. If both fail, it
 * rejects with the earlier error, unless only the later attempt may have run.
 */
export function hedgedRace<Result>(
  first: GuardedCall,
  run: (call: GuardedCall) => Promise<Result>,
  hedge: () => GuardedCall | undefined,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const race = new Race()
    let failure: { readonly error: unknown } | undefined
    const failed = (call: GuardedCall, error: unknown): void => {
      const isMoreInformative =
        failure === undefined || (isNotExecuted(failure.error) && !isNotExecuted(error))
      if (!call.superseded && isMoreInformative) failure = { error }
      if (race.onFailure()) reject(failure?.error)
    }
    const enter = (call: GuardedCall): void => {
      race.onStart()
      run(call).then(
        (result) => {
          race.onAnswer()
          resolve(result)
        },
        (error: unknown) => failed(call, error),
      )
    }
    first.onSlow = () => {
      const second = hedge()
      if (second !== undefined) enter(second)
    }
    enter(first)
  })
}
