import { EventEmitter, once } from 'node:events'
import { applications } from '../application.js'

/** Returns the functions and providers that the tests of the pipeline share. */
export function pipelineHelpers({ common, core, fenbuNest, serverUrl }) {
  const { Inject } = common
  const { APP_GUARD } = core
  const { Consume } = fenbuNest
  const { withNest } = applications({ common, core, fenbuNest, serverUrl })

  const withPipeline = (providers, use, controllers = [], options = {}) =>
    withNest({ providers, controllers, options: { pipeline: true, ...options } }, use)
  const decorate = (type, name, ...decorators) =>
    Reflect.decorate(decorators, type.prototype, name, Object.getOwnPropertyDescriptor(type.prototype, name))
  const any = { '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value }) } }
  const global = (provide, useValue) => ({ provide, useValue })
  const status = (expected) => (error) =>
    error.code === 'RPC_HTTP_EXCEPTION' && error.details.status === expected
  const collect = async (stream, values = []) => {
    for await (const value of stream) values.push(value)
    return values
  }

  /** A guard as applications write it for HTTP. */
  class JwtGuard {
    constructor(reflector) {
      this.reflector = reflector
    }
    canActivate(context) {
      if (this.reflector.getAllAndOverride('public', [context.getHandler(), context.getClass()])) return true
      const request = context.switchToHttp().getRequest()
      const [, user] = request.get('Authorization')?.split(' ') ?? []
      if (user === undefined) throw new common.UnauthorizedException()
      request.user = user
      return true
    }
  }
  Inject(core.Reflector)(JwtGuard, undefined, 0)
  const jwt = { provide: APP_GUARD, useClass: JwtGuard }
  const as = (user) => ({ metadata: { authorization: `Bearer ${user}` } })
  const CurrentUser = common.createParamDecorator(
    (_data, context) => context.switchToHttp().getRequest().user,
  )

  /** Consumes `queue` with a method, and returns a function that sends a message and resolves with its error and attempt. */
  function deadLetters(type, name, queue) {
    const events = new EventEmitter()
    const onDead = (error, { attempt }) => void events.emit('dead', error.message, attempt)
    Consume(queue, { retryDelaysMs: [1], onDead })(type.prototype, name)
    return async (app, body, options) =>
      (await Promise.all([once(events, 'dead'), app.queue(queue).send(body, options)]))[0]
  }

  return {
    withNest,
    withPipeline,
    decorate,
    any,
    global,
    status,
    collect,
    JwtGuard,
    jwt,
    as,
    CurrentUser,
    deadLetters,
  }
}
