import { once } from 'node:events'
import { createServer } from 'node:http'
import { describe, expect, it, onTestFinished } from 'vitest'
import { policyFindings } from '../../../src/tools/cli/verbs/doctor-policies.ts'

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
  return await policyFindings(`http://127.0.0.1:${server.address().port}`, 'a/b', { timeoutMs: 60_000 }, true)
}

describe("fenbu doctor and RabbitMQ's policies", () => {
  it.each([
    ['^reminders', { expires: 1 }, 'unsafe', 'reminders'],
    ['^reminders', { 'dead-letter-routing-key': 'parked' }, 'unsafe', 'reminders'],
    ['jobs|other', { overflow: 'drop-head' }, 'unsafe', 'jobs'],
    ['^steps', { 'delivery-limit': 5 }, 'unsafe', 'steps'],
    ['^jobs', { 'message-ttl': 1 }, 'advice', 'jobs'],
    ['^jobs', { 'max-length': 5 }, 'advice', 'jobs'],
    ['^jobs', { 'max-length-bytes': 5 }, 'advice', 'jobs'],
    ['^idle', { expires: 1 }, 'advice', 'idle'],
  ])('reports %s with %j, and a pattern that passes', async (pattern, definition, severity, queue) => {
    for (const kind of ['policies', 'operator-policies']) {
      const found = await findings({ [kind]: [policy(pattern, definition)] })
      expect(found.filter(({ what }) => !what.endsWith('removes dead letters'))).toMatchObject([
        { severity, what: expect.stringContaining('policy "p"') },
      ])
      const fixed = found[0].todo.split(' ').at(-1)
      expect(queue).toMatch(new RegExp(fixed))
      expect(await findings({ [kind]: [policy(fixed, definition)] })).toEqual([])
    }
  })

  it.each([
    [[policy('^jobs$', { expires: 1 })]],
    [[policy('^jobs', { expires: 1 }, { 'apply-to': 'classic_queues' })]],
    [[policy('^jobs', { expires: 1, 'queue-mode': 'lazy' })]],
    [[policy('\\.dead$', { 'message-ttl': 1 })]],
    [[policy('^jobs(\\.dead)?$', { 'max-length': 5, overflow: 'reject-publish' })]],
    [[policy('', { overflow: 'reject-publish', 'delivery-limit': -1, 'dead-letter-exchange': 'x' })]],
    [[policy('', { expires: 1 }), policy('\\.(delay|retry|dead)', { 'delivery-limit': 9 }, { priority: 1 })]],
  ])('accepts %j', async (policies) => {
    expect(await findings({ policies })).toEqual([])
  })

  it('reports a policy that shares the highest priority with another', async () => {
    const policies = [policy('', { 'queue-leader-locator': 'balanced' }), policy('^jobs', { expires: 1 })]
    expect(await findings({ policies })).toMatchObject([{ severity: 'unsafe' }, { severity: 'advice' }])
  })

  it.each([
    ['expires', 'classic'],
    ['message-ttl', 'quorum'],
    ['max-length', 'classic'],
    ['max-length-bytes', 'quorum'],
  ])('reports that %s removes the dead letters of a %s queue', async (key, type) => {
    const queues = ['mails', 'mails.dead'].map((name) => ({ name, type }))
    const policiesWith = (pattern) => [policy(pattern, { [key]: 5 }, { 'apply-to': `${type}_queues` })]
    const policies = policiesWith('^mails(?!.*\\.(delay|retry)\\.)')

    const found = await findings({ queues, policies })
    expect(found).toMatchObject([
      { severity: 'unsafe', what: `policy "p" matches queue "mails.dead"; its ${key} removes dead letters` },
    ])
    expect(await findings({ queues: [queues[0]], policies })).toMatchObject([{ severity: 'advice' }])

    const fixed = found[0].todo.split(' ').at(-1)
    expect('mails').toMatch(new RegExp(fixed))
    expect(await findings({ queues, policies: policiesWith(fixed) })).toEqual([])
  })

  it('gives one pattern for all keys of a policy', async () => {
    const definition = { expires: 1, 'delivery-limit': 5 }
    const [{ todo }] = await findings({ policies: [policy('', definition)] })
    expect(await findings({ policies: [policy(todo.split(' ').at(-1), definition)] })).toEqual([])
  })

  const REFUSES = { 'x-max-length': 5, 'x-overflow': 'reject-publish' }
  it.each([
    [{ arguments: REFUSES }, {}, true],
    [{ arguments: {} }, { 'max-length-bytes': 5, overflow: 'reject-publish-dlx' }, true],
    [{ arguments: { 'x-max-length': 5 } }, { overflow: 'reject-publish' }, true],
    [{ arguments: { ...REFUSES, 'x-overflow': 'drop-head' } }, { overflow: 'reject-publish' }, false],
    [{ arguments: { ...REFUSES, 'x-max-length': 0 } }, {}, false],
    [{ arguments: { 'x-max-length': 5 } }, {}, false],
    [{ arguments: { 'x-overflow': 'reject-publish' } }, {}, false],
    [{ arguments: REFUSES, type: 'quorum' }, {}, false],
    [{ arguments: REFUSES, durable: false }, {}, false],
  ])('reports that a restart cuts the queue %j with the policy %j: %s', async (queue, definition, isCut) => {
    const queues = [{ name: 'full', type: 'classic', durable: true, ...queue }]
    const finding = {
      severity: 'unsafe',
      what: expect.stringContaining('queue "full"'),
      todo: expect.stringContaining('replicated: true'),
    }
    expect(await findings({ queues, policies: [policy('^full$', definition)] })).toEqual(
      isCut ? [finding] : [],
    )
  })

  it.each(['\\Ajobs', '^\\p{L}+'])('says that it could not check %s, or any policy', async (pattern) => {
    expect(await findings({ policies: [policy(pattern, { overflow: 'drop-head' })] })).toMatchObject([
      { what: expect.stringContaining('could not be evaluated') },
    ])
    expect(await findings({ policies: undefined })).toMatchObject([
      { severity: 'unfit', what: expect.stringContaining('401') },
    ])
  })
})
