// The option `pipeline`, for any version of Nest. The gate passes the installed packages, and the deep test the others.
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { EventEmitter, once } from 'node:events'
import { applications } from './application.js'

/** Returns the tests by title. They share the server whose URL `serverUrl` returns. */
export function pipeline({ common, core, rxjs, fenbuMq, fenbuNest, fenbuRpc, serverUrl }) {
  const { Catch, Inject, Injectable, Scope, UseFilters, UseGuards, UseInterceptors, UsePipes } = common
  const { APP_FILTER, APP_GUARD, APP_INTERCEPTOR, APP_PIPE } = core
  const { Consume, Provide, Subscribe } = fenbuNest
  const { withNest } = applications({ common, core, fenbuNest, serverUrl })

  const withPipeline = (providers, use, controllers = []) =>
    withNest({ providers, controllers, options: { pipeline: true } }, use)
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
      const [, user] = request.headers.authorization?.split(' ') ?? []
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
    async 'runs global, class and method enhancers in the order of Nest'() {
      const log = []
      const enhancers = (place) => [
        { canActivate: () => rxjs.of(log.push(`guard ${place}`) > 0) },
        {
          intercept(_context, next) {
            log.push(`interceptor ${place}`)
            return next.handle().pipe(rxjs.map((value) => `${place}(${value})`))
          },
        },
        { transform: (value) => `${value} ${place}` },
      ]
      const decorators = (place) =>
        enhancers(place).map((each, at) => [UseGuards, UseInterceptors, UsePipes][at](each))
      class Echo {
        say(text) {
          return text
        }
      }
      Reflect.decorate([Provide('echo', { methods: ['say'] }), ...decorators('class')], Echo)
      decorate(Echo, 'say', ...decorators('method'))
      const globals = enhancers('global').map((each, at) =>
        global([APP_GUARD, APP_INTERCEPTOR, APP_PIPE][at], each),
      )

      await withPipeline([Echo, ...globals], async ({ nest, app, entries }) => {
        assert.equal(await app.service('echo').say('hi'), 'global(class(method(hi global class method)))')
        const places = ['global', 'class', 'method']
        assert.deepEqual(
          log,
          ['guard', 'interceptor'].flatMap((kind) => places.map((at) => `${kind} ${at}`)),
        )
        assert.deepEqual(entries, [])

        // This is what `app.useGlobalGuards` does.
        nest.get(core.ApplicationConfig).useGlobalGuards({ canActivate: () => false })
        await assert.rejects(app.service('echo').say('hi'), status(403))
      })
    },

    async 'fails if an interceptor fails and an outer one turns that into a value, but not after a retry'() {
      let failures = 1
      class Stock {
        take() {
          return 'taken'
        }
        retried() {
          return 'taken'
        }
        handle() {}
      }
      const conflict = () => rxjs.throwError(() => new common.ConflictException('the commit failed'))
      const commit = { intercept: (_context, next) => next.handle().pipe(rxjs.mergeMap(conflict)) }
      const flaky = { intercept: (_context, next) => (failures-- > 0 ? conflict() : next.handle()) }
      const retry = { intercept: (_context, next) => next.handle().pipe(rxjs.retry(1)) }
      const envelope = {
        intercept: (_context, next) => next.handle().pipe(rxjs.catchError(() => rxjs.of({}))),
      }
      Provide('stock', { methods: ['take', 'retried'] })(Stock)
      for (const name of ['take', 'handle']) decorate(Stock, name, UseInterceptors(commit))
      decorate(Stock, 'retried', UseInterceptors(retry, flaky))
      const send = deadLetters(Stock, 'handle', 'uncommitted')

      await withPipeline([Stock, global(APP_INTERCEPTOR, envelope)], async ({ app }) => {
        await assert.rejects(app.service('stock').take(), status(409))
        assert.deepEqual(await send(app, 1), ['the commit failed', 2])
        assert.equal(await app.service('stock').retried(), 'taken')
      })
    },

    async 'keeps a message until its method has ended, and starts no method, after an interceptor has given up'() {
      const events = new EventEmitter()
      const log = []
      const timeout = rxjs
        .fromEvent(events, 'timeout')
        .pipe(rxjs.mergeMap(() => rxjs.throwError(() => new common.RequestTimeoutException())))
      const givesUp = { intercept: (_context, next) => next.handle().pipe(rxjs.takeUntil(timeout)) }
      class Orders {
        async handle(step) {
          log.push(`start ${step}`)
          await null
          if (step === 'paid') {
            events.emit('timeout')
            // A round trip to the broker gives the next message its chance to start.
            await this.app.queue('elsewhere').send(0)
          }
          log.push(`end ${step}`)
          events.emit(step)
        }
        late() {
          log.push('late')
        }
      }
      const slowPipe = {
        async transform() {
          events.emit('timeout')
          await once(events, 'refused')
        },
      }
      Inject(fenbuNest.FENBU_APP)(Orders.prototype, 'app')
      Reflect.decorate([Provide('orders', { methods: ['late'] }), UseInterceptors(givesUp)], Orders)
      Consume('steps', { retryDelaysMs: [], onDead: () => log.push('dead') })(Orders.prototype, 'handle')
      decorate(Orders, 'late', UsePipes(slowPipe))

      await withPipeline([Orders], async ({ app }) => {
        await assert.rejects(app.service('orders').late(1), status(408))
        events.emit('refused')

        const shipped = once(events, 'shipped')
        await Promise.all([app.queue('steps').send('paid'), app.queue('steps').send('shipped'), shipped])
        assert.deepEqual(log.slice(0, 2), ['start paid', 'end paid'])
      })
    },

    async 'neither accepts nor continues the work of an inner interceptor that an outer one has given up'() {
      const events = new EventEmitter()
      const log = []
      const givesUp = {
        intercept: (_context, next) => rxjs.race(next.handle(), rxjs.fromEvent(events, 'timeout')),
      }
      const firstOnly = { intercept: (_context, next) => next.handle().pipe(rxjs.take(1)) }
      const transaction = {
        async intercept(_context, next) {
          await null
          events.emit('timeout', 'a fallback')
          await new Promise(setImmediate)
          try {
            return rxjs.of(await rxjs.lastValueFrom(next.handle()))
          } finally {
            log.push('rolled back')
          }
        },
      }
      class Orders {
        write() {
          log.push('written')
        }
        never() {
          return new rxjs.Observable(() => void events.emit('timeout', 'a fallback'))
        }
      }
      Reflect.decorate(
        [Provide('orders', { methods: ['never'] }), UseInterceptors(firstOnly, givesUp)],
        Orders,
      )
      decorate(Orders, 'write', UseInterceptors(transaction))
      const send = deadLetters(Orders, 'write', 'given up')

      await withPipeline([Orders], async ({ app }) => {
        await assert.rejects(app.service('orders').never(), { code: 'RPC_CANCELLED' })
        assert.match((await send(app, 1))[0], /stopped waiting/)
        assert.deepEqual(log, ['rolled back', 'rolled back'])
      })
    },

    async 'shows an outer interceptor the failure that an inner one hides, and fails work that is cut off'() {
      const events = new EventEmitter()
      const cached = []
      const cache = {
        intercept: (_context, next) => next.handle().pipe(rxjs.tap((value) => cached.push(value))),
      }
      const envelope = {
        intercept: (_context, next) => next.handle().pipe(rxjs.catchError(() => rxjs.of('failed'))),
      }
      const cuts = {
        intercept: (_context, next) => next.handle().pipe(rxjs.takeUntil(rxjs.fromEvent(events, 'timeout'))),
      }
      const first = { intercept: async (_context, next) => rxjs.of(await rxjs.firstValueFrom(next.handle())) }
      class Orders {
        fails() {
          throw new common.ConflictException()
        }
        twoSteps() {
          return rxjs.concat(
            rxjs.of('reserved'),
            new rxjs.Observable(() => void setImmediate(() => events.emit('timeout'))),
          )
        }
        single() {
          return rxjs.of('done')
        }
      }
      Provide('orders', { methods: ['fails', 'twoSteps', 'single'] })(Orders)
      decorate(Orders, 'fails', UseInterceptors(cache, envelope))
      decorate(Orders, 'twoSteps', UseInterceptors(cuts))
      decorate(Orders, 'single', UseInterceptors(first))

      await withPipeline([Orders], async ({ app }) => {
        await assert.rejects(app.service('orders').fails(), status(409))
        assert.deepEqual(cached, [])
        await assert.rejects(app.service('orders').twoSteps(), { code: 'RPC_CANCELLED' })
        assert.equal(await app.service('orders').single(), 'done')
      })
    },

    async 'passes the body that a guard has replaced, also with an idempotency key'() {
      class Rows {
        list({ tenant }, limit) {
          return `${tenant} ${limit}`
        }
      }
      Provide('rows', { methods: ['list'] })(Rows)
      const forcesTenant = {
        canActivate: (context) => (context.switchToHttp().getRequest().body = { tenant: 'own' }),
      }

      await withPipeline([Rows, global(APP_GUARD, forcesTenant)], async ({ app }) => {
        for (const options of [{}, { idempotencyKey: 'k' }])
          assert.equal(await app.service('rows').with(options).list({ tenant: 'other' }, 5), 'own 5')
      })
    },

    async 'shares the request scope with a guard that resolves a provider by the request'() {
      class Tenant {}
      Injectable({ scope: Scope.REQUEST })(Tenant)
      class TenantGuard {
        async canActivate(context) {
          const request = context.switchToHttp().getRequest()
          const tenant = await this.moduleRef.resolve(Tenant, core.ContextIdFactory.getByRequest(request))
          tenant.id = request.headers.tenant
          return true
        }
      }
      Inject(core.ModuleRef)(TenantGuard.prototype, 'moduleRef')
      class Rows {
        tenantId() {
          return this.tenant.id
        }
      }
      Inject(Tenant)(Rows.prototype, 'tenant')
      Reflect.decorate([Provide('rows', { methods: ['tenantId'] }), UseGuards(TenantGuard)], Rows)

      await withPipeline([Rows, Tenant], async ({ app }) => {
        const of = (tenant) => app.service('rows').with({ metadata: { tenant } }).tenantId()
        assert.deepEqual(await Promise.all([of('a'), of('b')]), ['a', 'b'])
      })
    },

    async 'refuses a call in whose argument a pipe has emptied a byte array'() {
      class Files {
        save({ file }) {
          return file.bytes.length
        }
      }
      Provide('files', { methods: ['save'] })(Files)
      const pipe = {
        transform({ file: { bytes }, keeps, spreads }) {
          if (spreads) return { file: { bytes: { ...bytes } } }
          return { file: { bytes: keeps ? bytes.slice() : new Uint8Array() } }
        },
      }

      await withPipeline([Files, global(APP_PIPE, pipe)], async ({ app }) => {
        const file = { bytes: new Uint8Array(2) }
        assert.equal(await app.service('files').save({ file, keeps: true }), 2)
        await assert.rejects(app.service('files').save({ file, spreads: true }), { code: 'OPTION_INVALID' })
        await assert.rejects(app.service('files').save({ file }), { message: /argument 1\.file\.bytes/ })
      })
    },

    async 'starts one consumer for an override that repeats @Consume and leaves out decorators for HTTP'() {
      class Base {
        handle() {}
      }
      class Derived extends Base {
        handle() {}
      }
      decorate(
        Base,
        'handle',
        Consume('repeated'),
        common.Get('path'),
        common.SetMetadata('swagger/apiOperation', {}),
      )
      decorate(Derived, 'handle', Consume('repeated'))

      await withPipeline([Derived], async ({ app }) => assert.equal(app.mq.status.consumers.length, 1))
    },

    async 'refuses to start with a method that has lost its decorators, or a scoped factory that would never consume'() {
      class Base {
        remove() {}
      }
      decorate(Base, 'remove', common.SetMetadata('roles', ['admin']))
      Provide('base', { methods: ['remove'] })(Base)
      class Overriding extends Base {
        remove() {}
      }
      class Binding extends Base {
        remove = this.remove.bind(this)
      }
      const refused = (pattern) => (error) => error.code === 'OPTION_INVALID' && pattern.test(error.message)
      class Wrapping {
        remove() {}
      }
      const wrap = (_prototype, _name, { value }) => ({ value: (...args) => value(...args) })
      Object.defineProperty(
        Wrapping.prototype,
        'remove',
        decorate(Wrapping, 'remove', wrap, Consume('wrapped'), common.SetMetadata('roles', [])),
      )
      for (const type of [Overriding, Binding, Wrapping])
        await assert.rejects(withPipeline([type], assert.fail), refused(/without its decorators \(roles\)/))

      const scoped = { provide: Base, scope: Scope.REQUEST, useFactory: () => new Base() }
      await assert.rejects(withPipeline([scoped], assert.fail), refused(/scoped useFactory/))
    },

    async 'does not offer a built-in class to pipes as a DTO, and runs filters in the async context of the guards'() {
      const store = new AsyncLocalStorage()
      const seen = []
      class Dto {}
      class Files {
        save() {
          throw new common.GoneException()
        }
      }
      Reflect.defineMetadata('design:paramtypes', [Uint8Array, Map, Number, Dto], Files.prototype, 'save')
      Provide('files', { methods: ['save'] })(Files)
      const enhancers = [
        global(APP_GUARD, { canActivate: () => store.enterWith('request 1') ?? true }),
        global(APP_PIPE, { transform: (_value, { metatype }) => seen.push(metatype) }),
        global(APP_FILTER, { catch: () => seen.push(store.getStore()) }),
      ]

      await withPipeline([Files, ...enhancers], async ({ app }) => {
        await assert.rejects(app.service('files').save(new Uint8Array(1), new Map(), 1, {}), status(410))
        assert.deepEqual(seen, [Object, Object, Number, Dto, 'request 1'])
      })
    },

    async 'lets a guard for HTTP read the metadata, and neither retries its refusal nor opens a breaker'() {
      let checks = 0
      class Accounts {
        whoAmI(user, greeting) {
          return `${greeting} ${user}`
        }
        ping() {
          return 'pong'
        }
      }
      CurrentUser()(Accounts.prototype, 'whoAmI', 0)
      decorate(Accounts, 'ping', common.SetMetadata('public', true))
      Provide('accounts', { methods: ['whoAmI', 'ping'], idempotent: ['whoAmI'] })(Accounts)
      const counter = global(APP_GUARD, { canActivate: () => ++checks > 0 })

      await withPipeline([Accounts, counter, jwt], async ({ app }) => {
        const accounts = app.service('accounts', { breaker: { minCalls: 2 } })
        const forged = { user: 'root', headers: { authorization: 'Bearer root' } }
        for (let call = 0; call < 20; call++) await assert.rejects(accounts.whoAmI(forged), status(401))
        assert.equal(checks, 20)
        assert.equal(await accounts.with(as('ann')).whoAmI('hello', 'root'), 'hello ann')
        assert.equal(await accounts.ping(), 'pong')
      })
    },

    async 'guards the replay of an idempotency key, and does not store a refusal under the key'() {
      const defined = fenbuRpc.defineService('payments', {
        version: '2.1.0',
        methods: { pay: { output: any } },
      })
      const cases = [
        ['payments', { methods: ['pay'] }, {}],
        ['payments', { methods: ['pay'], group: 'eu', version: '3.0.0' }, { group: 'eu' }],
        [defined, {}, {}],
      ]
      for (const [service, provideOptions, serviceOptions] of cases) {
        let checks = 0
        let payments = 0
        class Payments {
          pay = (user) => `payment ${++payments} of ${user}`
        }
        CurrentUser()(Payments.prototype, 'pay', 0)
        Provide(service, provideOptions)(Payments)
        const counter = global(APP_GUARD, { canActivate: () => ++checks > 0 })

        await withPipeline([Payments, counter, jwt], async ({ app }) => {
          const keyed = app.service(service, serviceOptions).with({ idempotencyKey: 'order 1' })
          for (let round = 0; round < 2; round++) {
            await assert.rejects(keyed.pay(), status(401))
            assert.equal(await keyed.with(as('ann')).pay(), 'payment 1 of ann')
          }
          assert.equal(checks, 4)
        })
      }
    },

    async 'runs the guard classes of a controller, and fails a call whose guard fails'() {
      class Broken {
        canActivate(context) {
          return context.switchToHttp().getRequest().cookies.session !== undefined
        }
      }
      class Admin {
        wipe() {
          assert.fail('the method ran')
        }
        read() {
          assert.fail('the method ran')
        }
      }
      Reflect.decorate(
        [common.Controller(), UseGuards(JwtGuard), Provide('admin', { methods: ['wipe', 'read'] })],
        Admin,
      )
      decorate(Admin, 'read', UseGuards(Broken))
      const use = async ({ app, entries }) => {
        await assert.rejects(app.service('admin').wipe(), status(401))
        await assert.rejects(app.service('admin').with(as('ann')).read(), { code: 'RPC_INTERNAL' })
        assert.match(entries[0][1], /reading 'session'/)
      }
      await withPipeline([], use, [Admin])
    },

    async 'refuses to start with a guard that Nest has not created, or with @Req'() {
      class Hidden {
        read() {}
      }
      Reflect.decorate([UseGuards(JwtGuard), Provide('hidden', { methods: ['read'] })], Hidden)
      await assert.rejects(
        withPipeline([{ provide: 'hidden', useFactory: () => new Hidden() }], assert.fail),
        {
          code: 'OPTION_INVALID',
          message: /Nest has not created JwtGuard, which Hidden.read uses/,
        },
      )

      class Profile {
        read() {}
      }
      common.Req()(Profile.prototype, 'read', 0)
      Provide('profile', { methods: ['read'] })(Profile)
      await assert.rejects(withPipeline([Profile], assert.fail), {
        code: 'OPTION_INVALID',
        message: /parameter 1 of Profile.read/,
      })
    },

    async 'gives pipes the classes of plain parameters, and warns if the compiler has not emitted them'() {
      class Line {}
      class Cart {
        add(_line, count) {
          return count
        }
        remove(_line) {}
      }
      Reflect.defineMetadata('design:paramtypes', [Line, Number], Cart.prototype, 'add')
      common.Body(common.ParseIntPipe)(Cart.prototype, 'add', 1)
      Provide('cart', { methods: ['add', 'remove'] })(Cart)
      const plainToInstance = (type, value) => Object.assign(new type(), value)
      const validation = new common.ValidationPipe({
        transformerPackage: {
          plainToInstance,
          plainToClass: plainToInstance,
          classToPlain: (value) => value,
        },
        validatorPackage: {
          validate: (line) => (line.item ? [] : [{ property: 'item', constraints: { a: 'no item' } }]),
        },
      })

      await withPipeline([Cart, global(APP_PIPE, validation)], async ({ app, entries }) => {
        assert.equal(await app.service('cart').add({ item: 'HHKB' }, '2'), 2)
        await assert.rejects(app.service('cart').add({}, '2'), status(400))
        await assert.rejects(app.service('cart').add(undefined, '2'), status(400))
        assert.match(entries[0][1], /^ValidationPipe checks nothing for Cart.remove, because/)
      })
    },

    async 'creates request-scoped services, consumers and global guards for each call or message'() {
      class Tenant {
        constructor(request) {
          this.name = request.headers.tenant
        }
      }
      Inject(core.REQUEST)(Tenant, undefined, 0)
      class TenantGuard {
        constructor(tenant) {
          this.tenant = tenant
        }
        canActivate() {
          this.tenant.isChecked = true
          return this.tenant.name !== undefined
        }
      }
      Injectable({ scope: Scope.REQUEST })(TenantGuard)
      class Reports {
        constructor(tenant) {
          this.tenant = tenant
        }
        read() {
          return `${this.tenant.name} ${this.tenant.isChecked}`
        }
      }
      for (const type of [TenantGuard, Reports]) Inject(Tenant)(type, undefined, 0)
      Provide('reports', { methods: ['read'] })(Reports)
      Consume('reports')(Reports.prototype, 'read')
      class Singleton {
        read() {}
      }
      Provide('singleton', { methods: ['read'] })(Singleton)

      await withPipeline(
        [Tenant, Reports, Singleton, { provide: APP_GUARD, useClass: TenantGuard }],
        async ({ app }) => {
          const read = (tenant) => app.service('reports').with({ metadata: { tenant } }).read()
          assert.deepEqual(await Promise.all([read('a'), read('b')]), ['a true', 'b true'])
          assert.equal(await app.queue('reports').request(0, { headers: { Tenant: 'c' } }), 'c true')
          await assert.rejects(app.service('singleton').read(), status(403))
        },
      )
    },

    async 'dead-letters a refused message at once, and retries one that is throttled or fails'() {
      const events = new EventEmitter()
      class Mailer {
        send() {
          throw new common.NotFoundException('no address')
        }
        announce(event, { attempt }, user) {
          events.emit('announced', event, attempt, user)
        }
      }
      const dead = deadLetters(Mailer, 'send', 'guarded-mails')
      const throttle = {
        canActivate(context) {
          if (context.switchToRpc().getData() === 'flood') throw new common.HttpException('slow down', 429)
          return true
        },
      }
      const pipe = {
        transform(body) {
          if (body === '') throw new common.BadRequestException('empty')
          return body
        },
      }
      decorate(Mailer, 'send', UseGuards(throttle), UsePipes(pipe))
      Subscribe('guarded-news', 'mailer')(Mailer.prototype, 'announce')
      CurrentUser()(Mailer.prototype, 'announce', 2)

      await withPipeline([Mailer, jwt], async ({ app }) => {
        const signed = { headers: as('ann').metadata }
        assert.deepEqual(await dead(app, 'unsigned'), ['Unauthorized', 1])
        assert.deepEqual(await dead(app, '', signed), ['empty', 1])
        assert.deepEqual(await dead(app, 'flood', signed), ['slow down', 2])
        assert.deepEqual(await dead(app, 'a mail', signed), ['no address', 2])
        const [announced] = await Promise.all([
          once(events, 'announced'),
          app.topic('guarded-news').publish(7, signed),
        ])
        assert.deepEqual(announced, [7, 1, 'ann'])

        const kept = new Promise((resolve) =>
          app.queue('guarded-mails.dead').consume((body) => body === 'unsigned' && resolve(body)),
        )
        assert.equal(await kept, 'unsigned')
      })
    },

    async 'lets an exception filter replace an error, but never turn it into a success'() {
      const SoldOut = fenbuRpc.defineError('SOLD_OUT')
      class Missing extends Error {}
      const errors = {
        missing: () => new Missing('no row'),
        bug: () => new Error('a bug'),
        defined: () => SoldOut('sold out'),
        conflict: () => new common.ConflictException(),
      }
      class HttpFilter {
        catch(error, host) {
          const response = host.switchToHttp().getResponse()
          return response.status(error.message === 'a bug' ? 200 : 404).json({ message: 'not here' })
        }
      }
      Catch()(HttpFilter)
      class Rethrowing {
        catch(error, host) {
          if (host.switchToHttp().getRequest().message) throw fenbuMq.nonRetryable(error)
          return rxjs.throwError(() => new common.GoneException())
        }
      }
      Catch(Missing)(Rethrowing)
      class Shelf {
        find(kind) {
          throw errors[kind]()
        }
        mapped(kind) {
          throw errors[kind]()
        }
        cookie(kind) {
          throw errors[kind]()
        }
      }
      decorate(Shelf, 'mapped', UseFilters(Rethrowing))
      decorate(
        Shelf,
        'cookie',
        UseFilters({ catch: (_error, host) => host.switchToHttp().getResponse().clearCookie('id') }),
      )
      Provide('shelf', { methods: ['find', 'mapped', 'cookie'] })(Shelf)
      const dead = deadLetters(Shelf, 'mapped', 'filtered')

      await withPipeline([Shelf, { provide: APP_FILTER, useClass: HttpFilter }], async ({ app, entries }) => {
        const shelf = app.service('shelf', { breaker: false })
        await assert.rejects(shelf.cookie('conflict'), status(409))
        assert.match(entries[0][1], /of Shelf.cookie failed, so the original error is kept/)
        await assert.rejects(shelf.find('missing'), {
          details: { status: 404, response: { message: 'not here' } },
        })
        await assert.rejects(shelf.find('bug'), { code: 'RPC_INTERNAL' })
        await assert.rejects(shelf.find('defined'), { code: 'SOLD_OUT' })
        await assert.rejects(shelf.find('conflict'), status(409))
        await assert.rejects(shelf.mapped('missing'), status(410))
        assert.deepEqual(await dead(app, 'bug'), ['a bug', 2])
        assert.deepEqual(await dead(app, 'missing'), ['no row', 1])
      })
    },

    async 'keeps a failure that an interceptor hides, and accepts its retry'() {
      const store = new AsyncLocalStorage()
      let runs = 0
      class Flaky {
        async hidden() {
          await new Promise(setImmediate)
          throw new common.ConflictException('taken')
        }
        retried() {
          if (++runs === 1) throw new Error('not yet')
          return `${store.getStore()} ${fenbuRpc.currentCall().method}`
        }
      }
      const hiding = {
        intercept(context, next) {
          const http = context.switchToHttp()
          const { body } = http.getRequest()
          if (body === 'respond') return rxjs.of(http.getResponse().status(402).send('pay first'))
          if (body === 'race') return rxjs.race(next.handle(), rxjs.from(Promise.resolve('early')))
          return next.handle().pipe(rxjs.catchError(() => rxjs.of({ code: 500 })))
        },
      }
      const retrying = {
        intercept: (_context, next) => store.run('stored', () => next.handle().pipe(rxjs.retry(1))),
      }
      decorate(Flaky, 'hidden', UseInterceptors(hiding))
      decorate(Flaky, 'retried', UseInterceptors(retrying))
      Provide('flaky', { methods: ['hidden', 'retried'] })(Flaky)
      const dead = deadLetters(Flaky, 'hidden', 'hidden')

      await withPipeline([Flaky], async ({ app }) => {
        const flaky = app.service('flaky')
        await assert.rejects(flaky.hidden('catch'), status(409))
        await assert.rejects(flaky.hidden('race'), { code: 'RPC_CANCELLED' })
        await assert.rejects(flaky.hidden('respond'), status(402))
        assert.deepEqual(await dead(app, 'catch'), ['taken', 2])
        assert.equal(await flaky.retried(), 'stored retried')
      })
    },

    async 'guards a stream, intercepts each value, keeps the pace of its caller, and ends it with the call'() {
      const events = new EventEmitter()
      const feed = fenbuRpc.defineService('feed', {
        methods: { count: { stream: any }, ticks: { stream: any }, never: {}, undeclared: {} },
      })
      class Feed {
        async *count() {
          try {
            for (let value = 1; ; value++) yield value
          } finally {
            events.emit('ended')
          }
        }
        ticks() {
          return rxjs.concat(
            rxjs.of(1, 2),
            rxjs.throwError(() => new common.GoneException()),
          )
        }
        never() {
          return new rxjs.Observable(() => {
            events.emit('subscribed')
            return () => events.emit('unsubscribed')
          })
        }
        undeclared() {
          return this.count()
        }
      }
      const doubling = { intercept: (_context, next) => next.handle().pipe(rxjs.map((value) => value * 2)) }
      Reflect.decorate([Provide(feed), UseInterceptors(doubling)], Feed)

      await withPipeline([Feed, jwt], async ({ app }) => {
        await assert.rejects(collect(app.service(feed).count()), status(401))
        const signed = app.service(feed).with(as('ann'))

        // An unpaced generator would exceed the 10,000 values that may wait.
        const ended = once(events, 'ended')
        let expected = 0
        for await (const value of signed.count()) {
          expected += 2
          assert.equal(value, expected)
          if (value === 21_000) break
        }
        await ended

        const values = []
        await assert.rejects(collect(signed.ticks(), values), status(410))
        assert.deepEqual(values, [2, 4])
        await assert.rejects(signed.undeclared(), { code: 'RPC_METHODS_INVALID' })

        const cancel = new AbortController()
        events.once('subscribed', () => cancel.abort())
        await Promise.all([
          once(events, 'unsubscribed'),
          assert.rejects(signed.with({ signal: cancel.signal }).never()),
        ])
      })
    },
  }
}
