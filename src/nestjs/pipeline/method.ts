import type { ArgumentMetadata, ExecutionContext, PipeTransform, Type } from '@nestjs/common'
import type { ApplicationConfig } from '@nestjs/core'
import { optionError } from '../../platform/base/index.ts'
import type { Wrapper } from '../listed-handles.ts'
import {
  type DecoratedParameter,
  decoratedParameters,
  definedMethod,
  ENHANCER_KINDS,
  type EnhancerKind,
  enhancersOf,
  enhancersOfAll,
  nameOf,
  parameterTypes,
} from '../metadata.ts'
import { versionsOf } from '../method-versions.ts'
import { emptiedPath } from './emptied-values.ts'
import type { FenbuRequest } from './request.ts'
import { globalEnhancers, type RequestScope } from './scope.ts'
import type { SenderParameter } from './validation.ts'

/** The keys of `@Body` (and `@Payload`), `@Query` and `@Param`, which stand for data that the sender chooses. */
const SENDER_DATA = /^[345]:/

/** The metadata of routes and of Swagger, which has no effect on calls and messages. */
const HTTP_ONLY_KEYS = /^(?:path|method|__httpCode__|swagger\/.*)$/

/** A decorated method with its enhancers and parameters. The constructor refuses a method that could not run with all of them. */
export class PipelineMethod {
  /** `Class.method`, for messages. */
  readonly label: string
  readonly owner: Wrapper
  readonly type: Type
  readonly name: string | symbol
  readonly handler: (...args: unknown[]) => unknown
  readonly #config: ApplicationConfig
  readonly #types: readonly unknown[] | undefined
  readonly #parameters = new Map<number, DecoratedParameter>()

  constructor(owner: Wrapper, name: string | symbol, config: ApplicationConfig) {
    // The instance of a scoped provider is a placeholder with the prototype of its class.
    const { instance } = owner
    this.label = `${nameOf(instance)}.${String(name)}`
    this.owner = owner
    this.type = instance.constructor
    this.name = name
    this.handler = instance[name]
    this.#config = config
    this.#types = parameterTypes(instance, name)?.map(typeForPipes)
    this.#checkReplacedMethods()

    for (const [key, parameter] of Object.entries(decoratedParameters(instance, name))) {
      // As a plain parameter, `@Req()` would let the caller supply the request and its `user`.
      if (parameter.factory === undefined && !SENDER_DATA.test(key))
        throw optionError(
          'OPTION_INVALID',
          `parameter ${parameter.index + 1} of ${this.label} has a decorator such as @Req or @Headers, which a call or message cannot fill; read the request with a decorator of createParamDecorator`,
        )
      if (parameter.factory === undefined && typeof parameter.data === 'string')
        throw optionError(
          'OPTION_INVALID',
          `parameter ${parameter.index + 1} of ${this.label} has a decorator that names the property ${JSON.stringify(parameter.data)}, but a call or message would give it the whole argument; remove the name, and read the property in the method`,
        )
      this.#parameters.set(parameter.index, parameter)
    }

    const parameterPipes = [...this.#parameters.values()].flatMap(({ pipes = [] }) => pipes)
    for (const enhancer of [...ENHANCER_KINDS.flatMap((kind) => this.#bound(kind)), ...parameterPipes])
      if (typeof enhancer === 'function') this.#providerOf(enhancer)
  }

  /** The parameters that the sender fills, with the pipes that are known at the start. */
  senderParameters(): SenderParameter[] {
    const instanceOf = (pipe: object): unknown =>
      typeof pipe === 'function' ? this.#providerOf(pipe).instance : pipe
    const [instances, scoped] = globalEnhancers(this.#config, 'pipes')
    const shared = [
      ...instances,
      ...scoped.map(({ instance }) => instance),
      ...this.#bound('pipes').map(instanceOf),
    ]

    const { length } = definedMethod(this.owner.instance, this.name) as () => unknown
    const indexes = [...Array(Math.max(length, this.#declaredCount())).keys()]
    return indexes
      .filter((index) => this.#parameters.get(index)?.factory === undefined)
      .map((index) => ({
        label: `parameter ${index + 1} of ${this.label}`,
        hasTypes: this.#types !== undefined,
        metatype: this.#types?.[index],
        pipes: [...shared, ...(this.#parameters.get(index)?.pipes ?? []).map(instanceOf)],
      }))
  }

  /** True if all scoped providers of a call are durable. Nest counts the global enhancers only for controllers. */
  get isDurable(): boolean {
    const scoped = ENHANCER_KINDS.flatMap((kind) => globalEnhancers(this.#config, kind)[1])
    const all = [this.owner, ...scoped].filter((wrapper) => !wrapper.isDependencyTreeStatic())
    return all.length > 0 && all.every((wrapper) => wrapper.isDependencyTreeDurable())
  }

  /** In Nest's order: global, class, method. The global ones are read each time, because `useGlobalGuards` may come late. */
  async enhancers<Enhancer>(kind: EnhancerKind, scope: RequestScope): Promise<Enhancer[]> {
    const [instances, scoped] = globalEnhancers(this.#config, kind)
    const all = [...instances]
    for (const wrapper of scoped) all.push(await scope.resolve(wrapper))
    return [...all, ...(await this.#resolve(this.#bound(kind), scope))] as Enhancer[]
  }

  /**
   * The method's arguments, after the pipes. The sender's arguments fill, in order, the parameters that have no decorator
   * of `createParamDecorator`. A message's `MessageContext` follows its body, and passes no pipe.
   */
  async argumentsFor(
    request: FenbuRequest,
    context: ExecutionContext,
    scope: RequestScope,
  ): Promise<unknown[]> {
    const pipes = await this.enhancers<PipeTransform>('pipes', scope)
    const given = request.message ? [request.body, request.message] : [...request.args]
    // An argument that the sender has left out must be validated too.
    const declared = this.#declaredCount()

    const args: unknown[] = []
    for (let index = 0; index < declared || given.length > 0; index++) {
      const { factory, data, schema, pipes: own = [] } = this.#parameters.get(index) ?? {}
      const metatype = this.#types?.[index]
      let value = factory ? await factory(data, context) : given.shift()

      const isContext = request.message !== undefined && value === request.message
      const isCallback = metatype === Function && typeof value === 'function'
      const isOmitted = value === undefined && metatype === undefined && !this.#parameters.has(index)
      if (!isContext && !isCallback && !isOmitted) {
        // `ValidationPipe` skips the type `custom`, as it does for HTTP.
        const metadata = { type: factory ? 'custom' : 'body', metatype, data, schema } as ArgumentMetadata
        const all = [...pipes, ...((await this.#resolve(own, scope)) as PipeTransform[])]
        value = await this.#piped(value, all, metadata, index)
      }
      args.push(value)
    }
    return args
  }

  #declaredCount(): number {
    return Math.max(this.#types?.length ?? 0, ...[...this.#parameters.keys()].map((at) => at + 1))
  }

  async #piped(
    given: unknown,
    pipes: readonly PipeTransform[],
    metadata: ArgumentMetadata,
    index: number,
  ): Promise<unknown> {
    let value = given
    for (const pipe of pipes) value = await pipe.transform(value, metadata)

    // The value of a custom decorator is the application's own, and may have cycles.
    const emptied = metadata.type === 'body' ? emptiedPath(given, value, `argument ${index + 1}`) : undefined
    if (emptied === undefined) return value
    throw optionError(
      'OPTION_INVALID',
      `a pipe of ${this.label} has emptied or converted the Map or byte array ${emptied}; make it a parameter of its own, or set transform: true and give the property @Transform(({ obj, key }) => obj[key])`,
    )
  }

  /**
   * A method that overrides or wraps another inherits `@Provide` and `@Consume`, but not the decorators of the other method,
   * such as its guards and roles. It would be served without them.
   */
  #checkReplacedMethods(): void {
    const { own, overridden } = versionsOf(this.owner.instance, this.name)
    const lostKeys = [...own, ...overridden]
      .flatMap((version) => Reflect.getMetadataKeys(version))
      .filter((key) => !HTTP_ONLY_KEYS.test(String(key)) && !Reflect.hasMetadata(key, this.handler))
    // An override may choose other guards, but a wrapper with a guard of its own must not hide the inner ones.
    const lostEnhancers = ENHANCER_KINDS.flatMap((kind) =>
      enhancersOfAll(kind, own).filter((enhancer) => !enhancersOf(kind, this.handler).includes(enhancer)),
    )

    const lost = new Set([...lostEnhancers.map(nameOf), ...lostKeys.map(String)])
    if (lost.size > 0)
      throw optionError(
        'OPTION_INVALID',
        `${this.label} has been overridden, bound or wrapped without its decorators (${[...lost].join(', ')}), so they would not apply; repeat them on an overriding method, and write a decorator that wraps the method below them`,
      )
  }

  #bound(kind: EnhancerKind): readonly object[] {
    return [...enhancersOf(kind, this.type), ...enhancersOf(kind, this.handler)]
  }

  async #resolve(enhancers: readonly object[], scope: RequestScope): Promise<object[]> {
    const instances: object[] = []
    for (const each of enhancers)
      instances.push(typeof each === 'function' ? await scope.resolve(this.#providerOf(each)) : each)
    return instances
  }

  #providerOf(enhancer: object): Wrapper {
    const wrapper = this.owner.host?.injectables.get(enhancer as Type)
    if (wrapper !== undefined) return wrapper
    throw optionError(
      'OPTION_INVALID',
      `Nest has not created ${nameOf(enhancer)}, which ${this.label} uses; list the class ${nameOf(this.type)} itself in providers, without useClass, useFactory or useValue, and declare the method as a method and not as a property`,
    )
  }
}

/** The classes that pipes convert or skip by themselves. */
const KNOWN_TO_PIPES: readonly unknown[] = [String, Number, Boolean, Date, Array]

/** `ValidationPipe` takes any other class for a DTO, and would replace a `Map` or a `Uint8Array` with an empty one. */
function typeForPipes(type: unknown): unknown {
  const isBuiltIn = typeof type === 'function' && Reflect.get(globalThis, type.name) === type
  return isBuiltIn && type !== Function && !KNOWN_TO_PIPES.includes(type) ? Object : type
}
