import assert from 'node:assert/strict'

/** Returns the tests of the request scope, by title. */
export function scope({ common, core, fenbuNest }, helpers) {
  const { Inject, Injectable, Scope, UseGuards } = common
  const { APP_GUARD } = core
  const { Consume, Provide } = fenbuNest
  const { withPipeline, status } = helpers

  return {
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
  }
}
