// Options from factories, shared modules and `serve: false`, for any version of Nest.
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import Libsql from 'libsql'
import { applications } from './application.js'

/** Returns the tests by title. */
export function configuration({ common, core, fenbuNest, fenbuRpc, serverUrl }) {
  const { Consume, FENBU_APP, FENBU_WORKFLOWS, FenbuModule, Provide, Schedule, Subscribe } = fenbuNest
  const { queueToken, serviceToken, topicToken } = fenbuNest
  const { moduleOf, withNest } = applications({ common, core, fenbuNest, serverUrl })

  const configModule = (useValue) =>
    moduleOf('Config', { providers: [{ provide: 'config', useValue }], exports: ['config'] })
  const from = (key) => ({
    inject: ['config', { token: 'absent', optional: true }],
    useFactory: async (config) => config[key],
  })
  const tagging = (tag) => ({ '~standard': { version: 1, vendor: 'test', validate: () => ({ value: tag }) } })

  return {
    async 'takes the options of handles, services and consumers from the providers that their module imports'() {
      const events = new EventEmitter()
      const Config = configModule({
        caller: { group: 'blue', metadata: { token: 'late' } },
        provider: { group: 'blue' },
        handle: { schema: tagging('checked') },
        consumer: { retryDelaysMs: [], onDead: (error) => void events.emit('dead', error.message) },
      })
      class Worker {
        token = () => fenbuRpc.currentCall().metadata.token
        fail(body) {
          throw new Error(body)
        }
      }
      Provide('configured', { methods: ['token'], ...from('provider') })(Worker)
      Consume('configured', from('consumer'))(Worker.prototype, 'fail')
      Subscribe('configured', 'worker', from('consumer'))(Worker.prototype, 'fail')
      const feature = FenbuModule.forFeature({
        imports: [Config],
        services: [{ service: 'configured', metadata: { token: 'early' }, ...from('caller') }],
        queues: [{ name: 'configured', ...from('handle') }],
        topics: [{ name: 'configured', ...from('handle') }],
      })
      const imports = [
        configModule({}),
        moduleOf('Work', { imports: [Config, feature], providers: [Worker] }),
        configModule({}),
      ]

      await withNest({ imports }, async ({ nest }) => {
        assert.equal(await nest.get(serviceToken('configured')).token(), 'late')
        const deadAfter = async (sending) => (await Promise.all([once(events, 'dead'), sending]))[0]
        assert.deepEqual(await deadAfter(nest.get(queueToken('configured')).send('raw')), ['checked'])
        assert.deepEqual(await deadAfter(nest.get(topicToken('configured')).publish('raw')), ['checked'])
      })
    },

    async 'refuses a factory that is missing, returns no options, or injects the request or an unknown token'() {
      const start = async (entry) =>
        withNest({ imports: [FenbuModule.forFeature({ queues: [{ name: 'refused', ...entry }] })] }, () => {})
      const invalid = (message) => ({ code: 'OPTION_INVALID', message })
      await assert.rejects(start({ inject: [] }), invalid(/useFactory/))
      await assert.rejects(start({ useFactory() {} }), invalid(/the result of useFactory/))
      await assert.rejects(
        start({ inject: [core.REQUEST], useFactory: () => ({}) }),
        invalid(/request-scoped/),
      )

      class Worker {
        work() {}
      }
      Consume('refused', from('consumer'))(Worker.prototype, 'work')
      await assert.rejects(
        withNest({ providers: [Worker] }, () => {}),
        /can't resolve.*config/s,
      )
    },

    async 'closes the application if a handle fails the start, but not if it fails in a lazy module'() {
      let failed
      const useFactory = (app) => {
        failed = app
        throw new Error('no setting')
      }
      const failing = () =>
        FenbuModule.forFeature({ queues: [{ name: 'failing', inject: [FENBU_APP], useFactory }] })
      await assert.rejects(
        withNest({ imports: [failing()] }, () => {}),
        /no setting/,
      )
      assert.equal(failed.health().ready, false)
      await failed.close()

      await withNest({}, async ({ nest, app }) => {
        await assert.rejects(nest.get(core.LazyModuleLoader).load(failing), /no setting/)
        assert.equal(app.health().ready, true)
      })
    },

    async 'lets a shared module export FenbuModule, and consumes with the options of that module'() {
      const sharing = (name) =>
        moduleOf(name, {
          imports: [FenbuModule.forFeature({ queues: [{ name: 'shared', schema: tagging(name) }] })],
          exports: [FenbuModule],
        })
      class Worker {
        constructor(queue) {
          this.queue = queue
        }
        echo = (body) => body
      }
      fenbuNest.InjectQueue('shared')(Worker, undefined, 0)
      Consume('shared')(Worker.prototype, 'echo')
      const imports = [
        sharing('Another'),
        moduleOf('Work', { imports: [sharing('Own')], providers: [Worker] }),
      ]

      await withNest({ imports }, async ({ nest }) =>
        assert.equal(await nest.get(Worker).queue.request('raw'), 'Own'),
      )
    },

    async 'with serve: false, leaves its calls, messages and runs to another instance'() {
      const client = new Libsql(':memory:')
      const events = new EventEmitter()
      const instance = (name, serve) => {
        class Worker {
          constructor(workflows) {
            this.flow = workflows.define('who', async () => name)
          }
          who = () => name
          take = () => void events.emit('taken', name)
          tick = () => void events.emit('tick', name)
        }
        common.Inject(FENBU_WORKFLOWS)(Worker, undefined, 0)
        Provide('who', { methods: ['who'] })(Worker)
        Consume('who')(Worker.prototype, 'take')
        Schedule('tick', '* * * * * *')(Worker.prototype, 'tick')
        const workflows = { client, pollMs: 50 }
        return { providers: [{ provide: 'worker', useClass: Worker }], options: { serve, workflows } }
      }
      const handled = Promise.all([once(events, 'taken'), once(events, 'tick')])

      await withNest(instance('script', false), async ({ nest, app }) => {
        const { flow } = nest.get('worker')
        await flow.start('1')
        await app.queue('who').send(1)
        assert.deepEqual([app.mq.status.consumers, app.status.provider], [[], undefined])

        await withNest(instance('worker', true), async () => {
          assert.deepEqual([await app.service('who').who(), await flow.result('1')], ['worker', 'worker'])
          assert.deepEqual(await handled, [['worker'], ['worker']])
        })
      })
      await assert.rejects(
        withNest(instance('script', 'false'), () => {}),
        { code: 'OPTION_INVALID' },
      )
      client.close()
    },
  }
}
