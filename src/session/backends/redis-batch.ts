import { isFenbuError } from '../../platform/base/index.ts'
import { isNotPrimary } from '../../platform/engines/redis/index.ts'

const CALLS_MAX = 128

interface Call<Input, Result> {
  readonly input: Input
  resolve(result: Result | Promise<Result>): void
  reject(error: unknown): void
}

/**
 * Joins the calls of one event-loop iteration into one script with many keys, which costs far less than a script for each.
 *
 * A batch is only a shortcut. A sharding proxy may run it on the shard of its first key, so a call that finds nothing there
 * (undefined) is repeated alone. After a refusal, such as the CROSSSLOT of a proxy, all calls run alone; after
 * one for lack of memory, only those of that batch. That of a replica fails the batch.
 */
export function batched<Input, Result>(
  runMany: (inputs: readonly Input[]) => Promise<readonly (Result | undefined)[]>,
): (input: Input) => Promise<Result | undefined> {
  let queued: Call<Input, Result | undefined>[] = []
  let isRefused = false
  const runAlone = unbatched(runMany)
  const send = async (calls: typeof queued): Promise<void> => {
    if (calls.length === 1) return calls[0]!.resolve(runAlone(calls[0]!.input))
    try {
      const results = await runMany(calls.map(({ input }) => input))
      for (const [at, { input, resolve }] of calls.entries()) resolve(results[at] ?? runAlone(input))
    } catch (error) {
      isRefused ||= isFenbuError(error, 'ENGINE_REFUSED') && !isFull(error) && !isNotPrimary(error.cause)
      for (const { input, resolve, reject } of calls)
        if (isRefused || isFull(error)) resolve(runAlone(input))
        else reject(error)
    }
  }
  const flush = (): void => {
    const calls = queued
    queued = []
    for (let at = 0; at < calls.length; at += CALLS_MAX) void send(calls.slice(at, at + CALLS_MAX))
  }
  return (input) =>
    isRefused
      ? runAlone(input)
      : new Promise((resolve, reject) => {
          if (queued.push({ input, resolve, reject }) === 1) setImmediate(flush)
        })
}

/** Like `batched`, but each call runs alone. */
export function unbatched<Input, Result>(
  runMany: (inputs: readonly Input[]) => Promise<readonly (Result | undefined)[]>,
): (input: Input) => Promise<Result | undefined> {
  return async (input) => (await runMany([input]))[0]
}

/** True if Redis refused a command because it has reached `maxmemory`. */
export function isFull(error: unknown): boolean {
  return isFenbuError(error, 'ENGINE_REFUSED') && error.message.includes('OOM command not allowed')
}
