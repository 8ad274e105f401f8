import 'reflect-metadata'
import * as common from '@nestjs/common'
import * as core from '@nestjs/core'
import * as rxjs from 'rxjs'
import { afterAll, beforeAll, describe, it } from 'vitest'
import * as fenbu from '../../src/index.ts'
import * as fenbuMq from '../../src/mq/index.ts'
import * as fenbuNest from '../../src/nestjs/index.ts'
import * as fenbuRpc from '../../src/rpc/index.ts'
import { startServer, type TestServer } from '../../src/testing/index.ts'
import { configuration } from './configuration.js'
import { conventions } from './conventions.js'
import { pipeline } from './pipeline/index.js'
import { refusals } from './refusals.js'
import { workflows } from './workflows.js'

describe('FenbuModule', () => {
  let server: TestServer
  beforeAll(async () => {
    server = await startServer()
  })
  afterAll(() => server.close())

  const given = { common, core, rxjs, fenbu, fenbuMq, fenbuNest, fenbuRpc, serverUrl: () => server.url }
  for (const [title, test] of Object.entries({
    ...conventions(given),
    ...configuration(given),
    ...refusals(given),
  }))
    it(title, test)

  describe('with pipeline: true', () => {
    for (const [title, test] of Object.entries(pipeline(given))) it(title, test)
  })

  describe('with workflows', () => {
    for (const [title, test] of Object.entries(workflows(given))) it(title, test)
  })
})
