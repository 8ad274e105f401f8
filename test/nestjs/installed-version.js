// The deep test runs this program in a project that has one version of Nest, class-validator and class-transformer.
import assert from 'node:assert/strict'
import * as common from '@nestjs/common'
import * as core from '@nestjs/core'
import { Exclude } from 'class-transformer'
import { IsInt } from 'class-validator'
import * as fenbu from 'fenbu'
import * as fenbuMq from 'fenbu/mq'
import * as fenbuNest from 'fenbu/nestjs'
import * as fenbuRpc from 'fenbu/rpc'
import { startServer } from 'fenbu/testing'
import * as rxjs from 'rxjs'
import { applications } from './application.js'
import { configuration } from './configuration.js'
import { conventions } from './conventions.js'
import { pipeline } from './pipeline/index.js'
import { refusals } from './refusals.js'
import { workflows } from './workflows.js'

const server = await startServer()
const given = { common, core, rxjs, fenbu, fenbuMq, fenbuNest, fenbuRpc, serverUrl: () => server.url }
for (const subject of [conventions, configuration, refusals, pipeline, workflows])
  for (const test of Object.values(subject(given))) await test()
await validatesAndSerializes()
await server.close()
console.log('passed')

async function validatesAndSerializes() {
  class Line {}
  IsInt()(Line.prototype, 'quantity')
  class User {
    name = 'Ann'
    password = 'a secret'
  }
  Exclude()(User.prototype, 'password')
  class Shop {
    buy(line) {
      return [line instanceof Line, Object.keys(line)]
    }
    owner() {
      return new User()
    }
    async *users() {
      yield new User()
    }
  }
  Reflect.defineMetadata('design:paramtypes', [Line], Shop.prototype, 'buy')
  fenbuNest.Provide('shop', { methods: ['buy', 'owner', 'users'] })(Shop)
  const providers = [
    Shop,
    { provide: core.APP_PIPE, useValue: new common.ValidationPipe({ transform: true, whitelist: true }) },
    { provide: core.APP_INTERCEPTOR, useClass: common.ClassSerializerInterceptor },
  ]

  await applications(given).withNest({ providers, options: { pipeline: true } }, async ({ app }) => {
    const shop = app.service('shop')
    assert.deepEqual(await shop.buy({ quantity: 1, price: 0 }), [true, ['quantity']])
    for (const args of [[{ quantity: 'all' }], []]) {
      const { details } = await shop.buy(...args).catch((error) => error)
      assert.deepEqual(details.response.message, ['quantity must be an integer number'])
    }
    const users = [await shop.owner()]
    for await (const user of shop.users()) users.push(user)
    assert.deepEqual(users, [{ name: 'Ann' }, { name: 'Ann' }])
  })
}
