import assert from 'node:assert/strict'

/** Returns the tests of the order of enhancers, and of the decorators that are checked at startup, by title. */
export function decorators({ common, core, rxjs, fenbuNest }, helpers) {
  const { Scope, UseGuards, UseInterceptors, UsePipes } = common
  const { APP_GUARD, APP_INTERCEPTOR, APP_PIPE } = core
  const { Consume, Provide } = fenbuNest
  const { withPipeline, decorate, global, status, JwtGuard } = helpers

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
  }
}
