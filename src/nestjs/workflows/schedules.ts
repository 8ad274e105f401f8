import { optionError, shown } from '../../platform/base/index.ts'
import type { Flow, ScheduleOptions, Tick, Workflows } from '../../workflow/index.ts'
import type { Wrapper } from '../listed-handles.ts'
import { decoratedParameters, ENHANCER_KINDS, enhancersOfAll, nameOf } from '../metadata.ts'
import { rememberMethod, versionsOf } from '../method-versions.ts'
import { isSingleton } from '../pipeline/scope.ts'
import { missingOption } from './provider.ts'

interface DeclaredSchedule {
  readonly name: string
  readonly cron: string
  readonly options: ScheduleOptions
  readonly method: PropertyKey
}

/** By prototype. They are kept apart from services and consumers, because a tick has no sender and passes no guards. */
const declared = new WeakMap<object, readonly DeclaredSchedule[]>()

/**
 * Makes the method a scheduled job, as `workflows.schedule` does. It receives the `Flow` and the `Tick`. The class must be a
 * singleton, and the root module needs the option `workflows`.
 */
export function Schedule(name: string, cron: string, options: ScheduleOptions = {}): MethodDecorator {
  return (prototype, method, descriptor) => {
    if (typeof prototype === 'function')
      throw optionError(
        'OPTION_INVALID',
        `${prototype.name}.${String(method)} has @Schedule, but is static; make it an instance method`,
      )
    rememberMethod(prototype, method, descriptor)
    declared.set(prototype, [...(declared.get(prototype) ?? []), { name, cron, options, method }])
  }
}

export function hasSchedules(instance: object): boolean {
  return schedulesOf(instance).length > 0
}

/** Refuses a scoped provider with a scheduled method. */
export function checkScopeOfSchedules(wrapper: Wrapper): void {
  // Nest has no instance of a scoped factory provider until a request asks for one.
  const instance = Object(wrapper.instance ?? Object(wrapper.token).prototype)
  if (isSingleton(wrapper) || !hasSchedules(instance)) return
  throw optionError(
    'OPTION_INVALID',
    `${String(wrapper.name)} has @Schedule, but is transient, is request-scoped or depends on a request-scoped provider; a tick has no request, so make it a singleton`,
  )
}

/** Adds the scheduled methods of these providers and controllers. `workflows` is undefined without the option. */
export function addSchedules(owners: Iterable<Wrapper>, workflows: Workflows | undefined): void {
  const labelsByName = new Map<string, string>()
  for (const { instance, name: owner } of owners)
    for (const { name, cron, options, method } of schedulesOf(instance)) {
      const label = `${String(owner)}.${String(method)}`
      if (workflows === undefined) throw missingOption(`@Schedule on ${label}`)

      const other = labelsByName.get(name)
      if (other !== undefined)
        throw optionError(
          'OPTION_INVALID',
          `${other} and ${label} both have @Schedule(${shown(name)}); give each schedule its own name, and list its class in one module only`,
        )
      labelsByName.set(name, label)
      checkNoEnhancers(instance, method, label)

      const job = (flow: Flow, tick: Tick): unknown => instance[method](flow, tick)
      workflows.schedule(name, cron, job, options)
    }
}

/** Those of the class and the application are left out, because they are meant for other methods. */
function checkNoEnhancers(instance: object, method: PropertyKey, label: string): void {
  const { own } = versionsOf(instance, method)
  const skipped = ENHANCER_KINDS.flatMap((kind) => enhancersOfAll(kind, own)).map(nameOf)
  if (Object.keys(decoratedParameters(instance, method as string | symbol)).length > 0)
    skipped.push('parameter decorators')
  if (skipped.length > 0)
    throw optionError(
      'OPTION_INVALID',
      `a tick of @Schedule would skip ${skipped.join(', ')} on ${label}, even with pipeline: true; do that work in the method, or put @Schedule on a method of its own that calls this one`,
    )
}

/** Includes the inherited schedules. One that a subclass repeats on the same method counts once, with its new expression. */
function schedulesOf(instance: object | null): readonly DeclaredSchedule[] {
  if (instance === null) return []
  const own = declared.get(instance) ?? []
  const inherited = schedulesOf(Object.getPrototypeOf(instance)).filter(
    (old) => !own.some(({ name, method }) => name === old.name && method === old.method),
  )
  return [...own, ...inherited]
}
