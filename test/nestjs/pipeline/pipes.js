import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'

/** Returns the tests of pipes, by title. */
export function pipes({ common, core, fenbuNest }, helpers) {
  const { APP_FILTER, APP_GUARD, APP_PIPE } = core
  const { Provide } = fenbuNest
  const { withPipeline, global, status } = helpers

  return {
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

      const reported = []
      const provide = { onHandlerFailure: ({ error }) => reported.push(error.message) }
      const use = async ({ app }) => {
        const file = { bytes: new Uint8Array(2) }
        assert.equal(await app.service('files').save({ file, keeps: true }), 2)
        await assert.rejects(app.service('files').save({ file, spreads: true }), { code: 'OPTION_INVALID' })
        await assert.rejects(app.service('files').save({ file }), { code: 'OPTION_INVALID' })
        assert.match(reported[1], /argument 1\.file\.bytes/)
      }
      await withPipeline([Files, global(APP_PIPE, pipe)], use, [], { provide })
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

    async 'gives pipes the classes of plain parameters, and refuses to start if the compiler has not emitted them'() {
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

      const providers = [Cart, global(APP_PIPE, validation)]
      await assert.rejects(withPipeline(providers, assert.fail), {
        code: 'OPTION_INVALID',
        message: /^ValidationPipe would check nothing for parameter 1 of Cart.remove, because/,
      })

      Reflect.defineMetadata('design:paramtypes', [Line], Cart.prototype, 'remove')
      await withPipeline(providers, async ({ app }) => {
        assert.equal(await app.service('cart').add({ item: 'HHKB' }, '2'), 2)
        await assert.rejects(app.service('cart').add({}, '2'), status(400))
        await assert.rejects(app.service('cart').add(undefined, '2'), status(400))
      })
    },
  }
}
