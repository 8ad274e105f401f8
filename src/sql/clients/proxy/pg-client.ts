import {
  type Callback,
  callBack,
  ignoreRelease,
  overriding,
  resultsOf,
  withoutCallback,
} from './callbacks.ts'
import { type Guard, refusalOf } from './guard.ts'

interface Client {
  query(...values: unknown[]): unknown
}

interface QueryConfig {
  text?: unknown
  name?: unknown
  queryMode?: unknown
  callback?: Callback
}

/** A `Query`, a cursor or a stream. That of `pg-query-stream` has its text in `cursor`. */
interface Submittable extends QueryConfig {
  readonly cursor?: QueryConfig
  submit(connection: unknown): unknown
  handleError(error: unknown, connection?: unknown): void
}

/** Texts of named control statements. The server never prepares them, and a later call may give only the name. */
const controlTexts = new WeakMap<object, Map<unknown, unknown>>()

/** A client of `pg` whose statements pass through the guard. */
export function pgClientProxy<Target extends object>(target: Target, guard: Guard): Target {
  const client = target as Client
  return overriding(target, {
    query(statement: unknown, ...rest: unknown[]): unknown {
      if (typeof (statement as Submittable | null)?.submit === 'function')
        return submit(client, guard, statement as Submittable, rest)
      const config = typeof statement === 'object' ? (statement as QueryConfig | null) : null
      const text = config ? (config.text ?? controlTexts.get(client)?.get(config.name)) : statement
      const translate = (sent: unknown): unknown => {
        if (!config) return sent
        if (sent === text) return config
        if (config.name)
          controlTexts.set(client, (controlTexts.get(client) ?? new Map()).set(config.name, text))
        return { ...config, ...unprepared(sent) }
      }
      const [values, callback = config?.callback] = withoutCallback(rest)
      if (!callback)
        return guard.send(text, (sent) => Promise.resolve(client.query(translate(sent), ...values)))
      const results = guard.send(text, (sent) =>
        // Old versions of the driver write the callback into the object that they are given.
        resultsOf((done) =>
          client.query(
            config ? Object.assign(copyOf(translate(sent)), { callback: done }) : sent,
            values[0],
            done,
          ),
        ),
      )
      return callBack(results, callback)
    },
    end(callback?: Callback): Promise<never> | undefined {
      const refusal = Promise.reject(refusalOf(guard, 'end'))
      return callback ? void callBack(refusal, callback) : refusal
    },
    release: ignoreRelease,
  })
}

/** Returns at once, as the driver does. The driver keeps later statements behind it. */
function submit(client: Client, guard: Guard, submittable: Submittable, rest: unknown[]): Submittable {
  const revoked = guard.revocation()
  if (revoked) throw revoked
  const config = submittable.text === undefined ? (submittable.cursor ?? submittable) : submittable
  const [, callback] = withoutCallback(rest)
  guard
    .send(config.text, async (sent) => {
      if (sent !== config.text) Object.assign(config, unprepared(sent))
      client.query(submittable, ...rest)
    })
    .catch((error) => process.nextTick(() => (callback ? callback(error) : submittable.handleError(error))))
  return submittable
}

/** Savepoint names differ from call to call, and one statement may become two. */
function unprepared(text: unknown): QueryConfig {
  return { text, name: undefined, queryMode: undefined }
}

/** Keeps the getters of tagged-template objects. */
function copyOf(config: unknown): object {
  return Object.create(Object.getPrototypeOf(config), Object.getOwnPropertyDescriptors(config))
}
