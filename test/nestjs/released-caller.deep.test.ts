import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { NotFoundException } from '@nestjs/common'
import { expect, it } from 'vitest'
import { buildRelease, releasesSince } from '../release/released-build.js'
import { serve } from '../rpc/fixture.ts'

const BUILD_MS = 600_000

it.for(releasesSince('ee3025e4'))(
  'a caller of %s gets an HttpException, and its breaker stays closed',
  {
    timeout: BUILD_MS,
  },
  async (release) => {
    const server = await serve(undefined)
    await server.provide('passenger', {
      byId(id) {
        if (id !== 1) throw new NotFoundException('no such passenger')
        return 'Ann'
      },
    })
    const program = `
    import { connect } from 'fenbu'
    const app = await connect('static:passenger=127.0.0.1:${server.address.port}')
    const passengers = app.service('passenger', { timeoutMs: 60_000, breaker: { minCalls: 2 } })
    let error
    for (let call = 0; call < 30; call++) error = await passengers.byId(2).catch((caught) => caught)
    console.log(JSON.stringify([error.code, error.message, error.details.status, await passengers.byId(1)]))
    await app.close()`
    const cwd = await buildRelease(release)
    const { stdout } = await promisify(execFile)(
      process.execPath,
      ['--input-type=module', '--eval', program],
      {
        cwd,
      },
    )
    expect(JSON.parse(stdout)).toEqual(['RPC_HTTP_EXCEPTION', 'no such passenger', 404, 'Ann'])
  },
)
