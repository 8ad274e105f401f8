// The life cycle of workflows and schedules, for any version of Nest.
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import Libsql from 'libsql'
import { applications } from './application.js'

const EVERY_SECOND = '* * * * * *'

/** Returns the tests by title. */
export function workflows({ common, core, rxjs, fenbuNest, serverUrl }) {
  const { Global, Inject, Injectable, Scope } = common
  const { Consume, FENBU_WORKFLOWS, InjectWorkflows, Provide, Schedule } = fenbuNest
  const { moduleOf, withNest } = applications({ common, core, fenbuNest, serverUrl })

  /** The provider of the database closes it in `onModuleDestroy`, as a usual `PrismaService` does. */
  function withWorkflows({ providers, options }, use) {
    class Database extends Libsql {
      constructor() {
        super(':memory:')
      }
      onModuleDestroy() {
        this.close()
      }
    }
    const databases = moduleOf('Databases', { providers: [Database], exports: [Database] })
    Global()(databases)
    const workflows = { client: Database }
    return withNest({ imports: [databases], providers, options: { workflows, ...options } }, use)
  }

  function scheduled(className, name, cron = '0 3 * * *') {
    const type = {
      [className]: class {
        run() {}
      },
    }[className]
    Schedule(name, cron)(type.prototype, 'run')
    return type
  }

  const refuses = (application, message) =>
    assert.rejects(
      withWorkflows(application, () => {}),
      { code: 'OPTION_INVALID', message },
    )

  return {
    async 'executes no run and no tick while an onModuleInit is pending'() {
      const events = new EventEmitter()
      const ticked = once(events, 'tick')
      class Orders {
        isReady = false
        constructor(workflows) {
          this.check = workflows.define('check', () => this.isReady)
          workflows.schedule('report', EVERY_SECOND, () => events.emit('tick', this.isReady))
        }
        async onModuleInit() {
          await this.check.start(1)
          await assert.rejects(this.check.result(1, { timeoutMs: 50 }), { code: 'WORKFLOW_TIMEOUT' })
          this.isReady = true
        }
      }
      InjectWorkflows()(Orders, undefined, 0)

      await withWorkflows({ providers: [Orders] }, async ({ nest, app }) => {
        assert.deepEqual([await nest.get(Orders).check.result(1), await ticked], [true, [true]])
        assert.match(app.metrics(), /fenbu_workflow_finished_total{workflow="check",outcome="completed"} 1/)
        assert.match(app.metrics(), /fenbu_workflow_problems 0/)
      })
    },

    async 'cancels a run at its deadline, and gives onAbort its input'() {
      const released = []
      class Tickets {
        constructor(workflows) {
          const options = {
            perKey: { key: () => 'show', limit: 1 },
            onAbort: (seat) => void released.push(seat),
          }
          this.purchase = workflows.define('purchase', (flow) => flow.waitFor('paid'), options)
        }
      }
      InjectWorkflows()(Tickets, undefined, 0)

      await withWorkflows({ providers: [Tickets] }, async ({ nest }) => {
        const { purchase } = nest.get(Tickets)
        await purchase.start(1, 'A1')
        await purchase.start(2, 'A2', { deadline: new Date(Date.now() + 100) })
        await assert.rejects(purchase.result(2), { code: 'WORKFLOW_CANCELLED' })
        assert.deepEqual(released, ['A2'])
      })
    },

    async 'gives a scheduled method its flow and tick, and subscribes to its Observable'() {
      const events = new EventEmitter()
      const sent = once(events, 'sent')
      class Reports extends scheduled('Base', 'report') {
        title = 'sales'
        async run(flow, { at }) {
          const title = await flow.step('read', () => this.title)
          return rxjs.defer(async () => events.emit('sent', title, at.getUTCMilliseconds()))
        }
      }
      Schedule('report', EVERY_SECOND)(Reports.prototype, 'run')

      const guard = { provide: core.APP_GUARD, useValue: { canActivate: () => false } }
      const providers = [Reports, { provide: 'alias', useExisting: Reports }, guard]
      await withWorkflows({ providers, options: { pipeline: true } }, async () =>
        assert.deepEqual(await sent, ['sales', 0]),
      )
    },

    async 'drains a consumer that awaits a run, and then a step that calls a service, before it destroys a provider'() {
      const events = new EventEmitter()
      const seen = []
      class Shop {
        constructor(workflows) {
          this.echo = workflows.define('echo', (_flow, text) => text)
        }
        price() {
          return 250
        }
        async consume() {
          events.emit('consuming')
          await once(events, 'closing')
          await this.echo.start(1, 'consumed')
          seen.push(await this.echo.result(1))
        }
        onModuleDestroy() {
          seen.push('destroyed')
        }
      }
      InjectWorkflows()(Shop, undefined, 0)
      Provide('draining-shop', { methods: ['price'] })(Shop)
      Consume('draining-orders')(Shop.prototype, 'consume')

      await withWorkflows({ providers: [Shop] }, async ({ nest, app }) => {
        const workflows = nest.get(FENBU_WORKFLOWS)
        const shop = app.service('draining-shop')
        const quote = workflows.define('quote', (flow) =>
          flow.step('ask', async (call) => {
            events.emit('asking')
            await untilDraining(workflows)
            seen.push(await shop.with(call).price())
          }),
        )
        await Promise.all([once(events, 'asking'), quote.start(1)])
        await Promise.all([once(events, 'consuming'), app.queue('draining-orders').send(1)])

        const closed = nest.close()
        while (app.health().ready) await new Promise(setImmediate)
        events.emit('closing')
        await closed
        assert.deepEqual(seen, ['consumed', 250, 'destroyed'])
        assert.match(app.metrics(), /workflow="quote",outcome="completed"} 1/)
      })
    },

    async 'refuses @Schedule and define without the option workflows'() {
      const options = { workflows: undefined }
      await refuses(
        { providers: [scheduled('Reports', 'report')], options },
        /@Schedule on Reports.run needs the option workflows/,
      )
      await withNest({}, ({ nest }) =>
        assert.throws(
          () => nest.get(FENBU_WORKFLOWS).define('pay', () => {}),
          /define needs the option workflows/,
        ),
      )
    },

    async 'refuses @Schedule on a provider that is not a singleton, also with the pipeline'() {
      const [scoped, transient, dependent, made] = Array.from({ length: 4 }, () =>
        scheduled('Reports', 'report'),
      )
      Injectable({ scope: Scope.REQUEST })(scoped)
      Injectable({ scope: Scope.TRANSIENT })(transient)
      Inject(core.REQUEST)(dependent, undefined, 0)
      const factory = { provide: made, scope: Scope.REQUEST, useFactory: () => new made() }

      for (const provider of [scoped, transient, dependent, factory])
        await refuses(
          { providers: [provider], options: { pipeline: true } },
          /Reports has @Schedule.* singleton/,
        )
    },

    async 'refuses a duplicate name, an invalid expression and a static method in @Schedule'() {
      const providers = [scheduled('Sales', 'report'), scheduled('Taxes', 'report')]
      await refuses({ providers }, /Sales.run and Taxes.run both have @Schedule\("report"\)/)
      await refuses({ providers: [scheduled('Sales', 'report', 'at night')] }, /"report".*cron/)
      assert.throws(() => Schedule('report', '0 3 * * *')(class Sales {}, 'run'), /Sales.run .* is static/)
    },
  }
}

/** Resolves when the worker has been told to stop, from which point `define` is refused. */
async function untilDraining(workflows) {
  for (let version = 1; ; version++) {
    try {
      workflows.define('probe', () => {}, { version })
    } catch (error) {
      return assert.equal(error.code, 'WORKFLOW_CLOSED')
    }
    await new Promise((resolve) => setTimeout(resolve, 20))
  }
}
