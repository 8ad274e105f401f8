import { once } from 'node:events'
import { createServer } from 'node:http'
import { describe, expect, it, onTestFinished } from 'vitest'
import { policyFindings } from '../../src/cli/verbs/doctor-policies.ts'

const QUEUES = ['jobs', 'jobs.retry.1000', 'steps.part.0', 'idle'].map((name) => ({ name, type: 'quorum' }))
const policy = (pattern: string, definition: object, more = {}) => ({
  name: 'p',
  pattern,
  definition,
  'apply-to': 'queues',
  priority: 0,
  ...more,
})

/** The findings for a management API that has these lists in the virtual host `a/b`. */
async function findings(lists: object) {
  const all = {
    policies: [],
    'operator-policies': [],
    queues: QUEUES,
    exchanges: [{ name: 'reminders.delay.2s', type: 'topic' }],
    ...lists,
  }
  const server = createServer((request, response) => {
    const list = all[/^\/api\/(.+)\/a%2Fb\b/.exec(request.url)?.[1]]
    response.writeHead(list ? 200 : 401).end(JSON.stringify(list))
  }).listen(0, '127.0.0.1')
  onTestFinished(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return await policyFindings(`http://127.0.0.1:${server.address().port}`, 'a/b', 60_000)
}

describe("fenbu doctor and RabbitMQ's policies", () => {
  it.each([
    ['^reminders', { expires: 1 }, 'unsafe', 'reminders'],
    ['^reminders', { 'dead-letter-routing-key': 'parked' }, 'unsafe', 'reminders'],
    ['jobs|other', { overflow: 'drop-head' }, 'unsafe', 'jobs'],
    ['^steps', { 'delivery-limit': 5 }, 'unsafe', 'steps'],
    ['^jobs', { 'message-ttl': 1 }, 'advice', 'jobs'],
    ['^idle', { expires: 1 }, 'advice', 'idle'],
  ])('reports %s with %j, and a pattern that passes', async (pattern, definition, severity, queue) => {
    for (const kind of ['policies', 'operator-policies']) {
      const found = await findings({ [kind]: [policy(pattern, definition)] })
      expect(found).toMatchObject([{ severity, what: expect.stringContaining('policy "p"') }])
      const fixed = found[0].todo.split(' ').at(-1)
      expect(queue).toMatch(new RegExp(fixed))
      expect(await findings({ [kind]: [policy(fixed, definition)] })).toEqual([])
    }
  })

  it.each([
    [[policy('^jobs$', { expires: 1 })]],
    [[policy('', { expires: 1 }, { 'apply-to': 'classic_queues' })]],
    [[policy('', { expires: 1, 'queue-mode': 'lazy' })]],
    [[policy('', { overflow: 'reject-publish', 'delivery-limit': -1, 'dead-letter-exchange': 'x' })]],
    [[policy('', { expires: 1 }), policy('\\.(delay|retry)\\.', { 'delivery-limit': 9 }, { priority: 1 })]],
  ])('accepts %j', async (policies) => {
    expect(await findings({ policies })).toEqual([])
  })

  it('says what it could not check', async () => {
    expect(await findings({ policies: [policy('\\Ajobs', { expires: 1 })] })).toMatchObject([
      { what: expect.stringContaining('could not be evaluated') },
    ])
    expect(await findings({ policies: undefined })).toMatchObject([
      { severity: 'unfit', what: expect.stringContaining('401') },
    ])
  })
})
