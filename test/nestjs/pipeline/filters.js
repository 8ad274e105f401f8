import assert from 'node:assert/strict'

/** Returns the tests of exception filters, by title. */
export function filters({ common, core, rxjs, fenbuMq, fenbuNest, fenbuRpc }, helpers) {
  const { Catch, UseFilters } = common
  const { APP_FILTER } = core
  const { Provide } = fenbuNest
  const { withPipeline, decorate, status, deadLetters } = helpers

  return {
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
  }
}
