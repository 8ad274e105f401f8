// The check of `ValidationPipe` at the start, with the real class-validator.
import 'reflect-metadata'
import * as common from '@nestjs/common'
import * as core from '@nestjs/core'
import { expect, it, vi } from 'vitest'
import * as fenbuNest from '../../src/nestjs/index.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { applications } from './application.js'

const { withNest } = applications({ common, core, fenbuNest, serverUrl: () => 'embedded:' })
const validatorPackage = await thirdPartyPackage('class-validator')
const transformerPackage = await thirdPartyPackage('class-transformer')
const { IsOptional, Validate, ValidateIf } = validatorPackage

const pipeWith = (options) => new common.ValidationPipe({ validatorPackage, transformerPackage, ...options })
const WHITELIST = { whitelist: true }

class Paid {}

const PLACES = {
  application: (_type, useValue) => [{ provide: core.APP_PIPE, useValue }],
  class: (type, pipe) => void common.UsePipes(pipe)(type),
  parameter: (type, pipe) => void common.Body(pipe)(type.prototype, 'bill', 0),
  provider(type, pipe) {
    const { validatorOptions } = pipe
    class Strict extends common.ValidationPipe {
      constructor() {
        super({ validatorPackage, transformerPackage, ...validatorOptions })
      }
    }
    common.UsePipes(Strict)(type)
  },
}

/** Resolves with the argument that a method gets whose parameter has the type. */
async function received(types, options, place = 'application') {
  class Billing {
    bill(event) {
      return event
    }
  }
  if (types) Reflect.defineMetadata('design:paramtypes', types, Billing.prototype, 'bill')
  fenbuNest.Provide('billing', { methods: ['bill'] })(Billing)
  const providers = [Billing, ...(PLACES[place](Billing, pipeWith(options)) ?? [])]

  let result: unknown
  await withNest({ providers, options: { pipeline: true } }, async ({ app }) => {
    result = await app.service('billing').bill({ total: 7 })
  })
  return result
}

it.each(Object.keys(PLACES))(
  'refuses a pipe of the %s that would empty the argument or check nothing',
  async (place) => {
    await expect(received([Paid], WHITELIST, place)).rejects.toMatchObject({
      code: 'OPTION_INVALID',
      message: expect.stringMatching(/every property of parameter 1 of Billing.bill, because Paid has no/),
    })
    await expect(received(undefined, {}, place)).rejects.toThrow('would check nothing')
  },
)

it('accepts an interface, a pipe without whitelist, and a pipe that names the type', async () => {
  class Expected {}
  IsOptional()(Expected.prototype, 'total')

  expect(await received([Object], WHITELIST)).toEqual({ total: 7 })
  expect(await received([Paid], {})).toEqual({ total: 7 })
  expect(await received(undefined, { ...WHITELIST, expectedType: Expected })).toEqual({ total: 7 })
})

it('accepts inherited and conditional validators, and runs none of them at the start', async () => {
  const validate = vi.fn(() => true)
  class Rule {
    validate = validate
  }
  validatorPackage.ValidatorConstraint()(Rule)
  class Base {}
  Validate(Rule)(Base.prototype, 'total')
  class Conditional {}
  ValidateIf(({ total }) => total.toFixed() === '7')(Conditional.prototype, 'total')

  expect(await received([class extends Base {}], WHITELIST)).toEqual({ total: 7 })
  expect(validate).toHaveBeenCalledOnce()
  expect(await received([Conditional], WHITELIST)).toEqual({ total: 7 })
})
