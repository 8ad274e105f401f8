import { isFenbuError } from '../../base/index.ts'
import { Race } from '../core/index.ts'
import type { GuardedCall } from './guarded-call.ts'

/**
 * Makes the call, and another beside it if `beside` gives one when it has become slow. The first answer counts. If both
 * fail, the error is that of the first one, or of the one that may have run.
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
      const isMoreInformative = failure === undefined || (surelyNotRun(failure.error) && !surelyNotRun(error))
      if (!call.superseded && isMoreInformative) failure = { error }
      if (race.onFailure().type === 'fail') reject(failure?.error)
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

export function surelyNotRun(error: unknown): boolean {
  return isFenbuError(error) && error.outcome === 'not-executed'
}
