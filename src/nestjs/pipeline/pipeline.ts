import type { ApplicationConfig } from '@nestjs/core'
import type { MessageHandler } from '../../mq/index.ts'
import { optionError, withTimeout } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import type { CurrentCall, ProvideOptions, ProviderInterceptor } from '../../rpc/index.ts'
import { currentCall } from '../../rpc/internal.ts'
import type { Handlers, ServiceDeclaration } from '../handlers.ts'
import type { Wrapper } from '../listed-handles.ts'
import { Execution } from './execution.ts'
import { PipelineMethod } from './method.ts'
import { requestOf } from './request.ts'
import { validationProblem } from './validation.ts'

/** The drain times if the application has set none, in ms. */
const DRAIN_MS = { calls: 10_000, messages: 30_000 }

type WorkKind = keyof typeof DRAIN_MS

/** Makes the handlers of an application with `pipeline: true`. */
export class Pipeline implements Handlers {
  readonly #config: ApplicationConfig
  readonly #methods: PipelineMethod[] = []
  /** The methods of services, by `methodKey`. */
  readonly #provided = new Map<string, PipelineMethod>()
  /** The calls whose guards have run in `guardKeyedCalls`. */
  readonly #admitted = new WeakMap<CurrentCall, Execution>()
  /** The ends of the methods and interceptors that continue after their call or message has failed, as after a timeout. */
  readonly #running = { calls: new Set<Promise<void>>(), messages: new Set<Promise<void>>() }
  readonly #drainTimeoutMs: number | undefined

  constructor(config: ApplicationConfig, drainTimeoutMs: number | undefined) {
    this.#config = config
    this.#drainTimeoutMs = drainTimeoutMs
  }

  /**
   * Runs the guards of a call with an idempotency key before the key is looked up. In the handler, they would not see
   * the replay of a stored result, and their refusal would be stored as the result of the key.
   */
  readonly guardKeyedCalls: ProviderInterceptor = (incoming, next) => {
    const method = incoming.idempotencyKey !== undefined && this.#provided.get(methodKey(incoming))
    if (!method) return next()

    const call = currentCall()
    const execution = new Execution(method, requestOf(incoming.args, call, undefined), call.signal)
    this.#admitted.set(call, execution)
    return execution.admit((args) => next({ args }))
  }

  forMessages(owner: Wrapper, name: PropertyKey): MessageHandler<unknown> {
    const method = this.#methodOf(owner, name)
    return (body, message) =>
      this.#answer('messages', new Execution(method, requestOf([body], undefined, message), message.signal))
  }

  forCalls(
    owner: Wrapper,
    name: PropertyKey,
    isStream: boolean,
    declaration: ServiceDeclaration,
  ): (...args: unknown[]) => unknown {
    const method = this.#methodOf(owner, name)
    this.#provided.set(methodKey({ ...identityOf(declaration), method: String(name) }), method)

    const execution = (args: readonly unknown[]): Execution => {
      const call = currentCall()
      const admitted = this.#admitted.get(call)?.withArguments(args)
      this.#admitted.delete(call)
      return admitted ?? new Execution(method, requestOf(args, call, undefined), call.signal)
    }
    if (!isStream) return (...args) => this.#answer('calls', execution(args))
    // `provide` recognises a streaming method by its being an async generator.
    return async function* (...args) {
      yield* execution(args).stream()
    }
  }

  /** Waits for the work that outlives its call or message, which the application's `drain` does not know. Call it when that begins. */
  async waitForMethods(drain: Promise<unknown>): Promise<void> {
    const waitFor = (kind: WorkKind): Promise<unknown> => {
      const ended = drain.then(() => Promise.all(this.#running[kind]))
      return withTimeout<unknown>(nodeTimers, this.#drainTimeoutMs ?? DRAIN_MS[kind], ended, () => {})
    }
    await Promise.all([waitFor('calls'), waitFor('messages')])
  }

  /** Refuses the methods, of all handlers made so far, whose arguments `ValidationPipe` would not check or would empty. */
  async checkValidation(): Promise<void> {
    const problems = new Set<string>()
    for (const method of this.#methods) {
      const found = await Promise.all(method.senderParameters().map(validationProblem))
      const problem = found.find((each) => each !== undefined)
      if (problem !== undefined) problems.add(problem)
    }
    if (problems.size > 0) throw optionError('OPTION_INVALID', [...problems].join('. '))
  }

  async #answer(kind: WorkKind, execution: Execution): Promise<unknown> {
    try {
      return await execution.result()
    } finally {
      const running = this.#running[kind]
      const ended: Promise<void> = execution.ended().then(() => void running.delete(ended))
      running.add(ended)
    }
  }

  #methodOf(owner: Wrapper, name: PropertyKey): PipelineMethod {
    const method = new PipelineMethod(owner, name as string | symbol, this.#config)
    this.#methods.push(method)
    return method
  }
}

type ServiceIdentity = Pick<CurrentCall, 'service' | 'group' | 'version'>

/** The defaults are those of `provide`. */
function identityOf({ service, options }: ServiceDeclaration): ServiceIdentity {
  const { group = 'default', version = '1.0.0' } = options as ProvideOptions<object>
  if (typeof service === 'string') return { service, group, version }
  return { service: service.name, group, version: service.version }
}

function methodKey({
  service,
  group,
  version,
  method,
}: ServiceIdentity & { readonly method: string }): string {
  return JSON.stringify([service, group, version, method])
}
