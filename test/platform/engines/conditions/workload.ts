import { setTimeout as sleep } from 'node:timers/promises'
import { inspect } from 'node:util'
import { MODULES, type ModuleName } from './modules.ts'
import { eventually, isAllowed, NotYet, notYetUnless, within } from './waiting.ts'

/** Time beyond its timeout after which a call counts as hanging, in ms. The condition lasts until the call has ended. */
const DEADLINE_SLACK_MS = 30_000
const RETRY_TIMEOUT_MS_MAX = 30_000
/** Time for which a problem has to stay reported while no call is made, in ms. */
const QUIET_MS = 1_500

/**
 * Two clients of each module. `subject` goes through the condition. `observer` is the engine's administrator, bypasses
 * the relay, and stands for the other processes. Every method runs all modules at once.
 */
export class Workload {
  readonly #modules = []
  readonly #timeoutMs: number
  /** The checks of the acknowledged calls. */
  readonly #checks = []

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

  /** The observers go first, and create the tables. */
  async open(names: readonly ModuleName[], { url, adminUrl = url, tls, adminTls, grant }, options) {
    this.#modules.push(...names.map((name) => ({ name, history: {} })))
    const openAll = (role, urlOf, tls) =>
      this.#forEach(async (module) => {
        const open = () =>
          MODULES[module.name](urlOf(module), { ...options, ...(tls && { tls }) }, module.history)
        module[role] = await eventually(`opening ${module.name}`, open)
      })
    await openAll('observer', () => adminUrl, adminTls)
    await this.succeed(await this.prepare('observer'))
    for (const module of this.#modules) module.url = (await grant?.(module.name)) ?? url
    await openAll('subject', (module) => module.url, tls)
    await this.succeed(await this.prepare())
    await this.verify()
  }

  /** Prepares every call of every module. */
  async prepare(role = 'subject') {
    const calls = this.#modules.flatMap((module) =>
      Object.entries(module[role].calls).map(async ([name, prepare], position) => {
        const run = await eventually(`preparing "${name}"`, prepare)
        return { name, module, position, run, timeoutMs: this.#timeoutMs, isDone: false }
      }),
    )
    return await Promise.all(calls)
  }

  /** Makes each call once. It has to end by its deadline, with the right result or a typed error. */
  async attempt(calls, { mayBeLost = false } = {}) {
    const attempt = (call) =>
      this.#run(call, mayBeLost).catch((cause) => {
        if (!isAllowed(cause)) throw new Error(`"${call.name}": wrong result or untyped error`, { cause })
      })
    await Promise.all(calls.map(attempt))
  }

  /** Repeats the calls that have not succeeded, until they do. */
  async succeed(calls) {
    const open = calls.filter((call) => !call.isDone)
    await Promise.all(open.map((call) => eventually(`"${call.name}"`, () => this.#run(call))))
  }

  /** Each call has to fail, and in the end with the engine's reason. A release has no error: it waits. */
  async expectRefused(calls, reason: RegExp) {
    const refuse = async (call) => {
      const error = await this.#run(call).then(
        () => new Error('it was not refused'),
        (error) => error,
      )
      if (!isAllowed(error)) throw error
      if (!(error instanceof NotYet || reason.test(inspect(error, { depth: 10 })))) throw error
    }
    await Promise.all(
      calls.map((call) => eventually(`"${call.name}" fails with ${reason}`, () => refuse(call))),
    )
  }

  /** Waits until these modules report a problem in their status; by default, all that have a status. */
  async expectProblems(names?: readonly ModuleName[]) {
    const modules = this.#modules.filter(({ name, subject }) => names?.includes(name) ?? subject.problem)
    for (const { name, subject } of modules)
      await eventually(`${name} reports a problem`, () => notYetUnless(subject.problem(), 'it has none'))
    await sleep(modules.length > 0 ? QUIET_MS : 0)
    for (const { name, subject } of modules)
      if (!subject.problem()) throw new Error(`${name} has withdrawn a problem that lasts`)
  }

  /** The observers write large values, which the subjects have to receive. */
  async transferLarge() {
    await this.#forEach(async ({ name, observer, subject }) => {
      if (!observer.large) return
      const check = await eventually(`large write of ${name}`, observer.large)
      await eventually(`large reply of ${name}`, () => check(subject))
    })
  }

  /** Both clients see the effect of every acknowledged call, and report no problem. */
  async verify() {
    await this.#forEach(async (module) => {
      for (const role of ['subject', 'observer']) {
        const client = module[role]
        for (const { name, check } of this.#checks.filter((each) => each.module === module))
          await eventually(`the ${role} sees "${name}"`, () => check(client))
        const problem = () => client.problem?.()
        await eventually(`the ${role} of ${module.name} recovers`, () =>
          notYetUnless(!problem(), `${problem()}`),
        )
      }
    })
  }

  async close() {
    await Promise.allSettled(
      this.#modules.flatMap(({ subject, observer }) => [subject?.close(), observer?.close()]),
    )
  }

  async #run(call, mayBeLost = false) {
    const { name, module, run, timeoutMs } = call
    // On a slow machine, a call of several round trips needs more time.
    call.timeoutMs = Math.max(timeoutMs, Math.min(2 * timeoutMs, RETRY_TIMEOUT_MS_MAX))
    const hangs = () => new Error('the call has not ended by its deadline')
    const check = await within(timeoutMs + DEADLINE_SLACK_MS, run(timeoutMs), hangs)
    call.isDone = true
    if (typeof check === 'function' && !mayBeLost) this.#checks.push({ name, module, check })
  }

  #forEach(work) {
    return Promise.all(this.#modules.map(work))
  }
}
