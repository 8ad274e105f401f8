import { expect, it } from 'vitest'
import { openDubboRegistry } from '../../src/dubbo/index.ts'
import { connect } from '../../src/index.ts'
import { parseNacosUrl } from '../../src/platform/engines/nacos/url.ts'

it.each([
  [
    'nacos://a',
    { hosts: [{ host: 'a', port: 8848 }], namespace: 'public', group: 'DEFAULT_GROUP', login: undefined },
  ],
  [' NACOS://a:1,[::1]/dev/ ', { hosts: [{ port: 1 }, { host: '::1', port: 8848 }], namespace: 'dev' }],
  ['nacos://a?namespace=dev&group=a.b:c', { namespace: 'dev', group: 'a.b:c' }],
  ['nacos://:@a/?namespace=&group=', { login: undefined, namespace: 'public', group: 'DEFAULT_GROUP' }],
  [
    'nacos://u:p%40:x@a/dev?group=g',
    { login: { username: 'u', password: 'p@:x' }, shown: 'nacos://a/dev?group=g' },
  ],
])('parses %s', (url, parsed) => {
  expect(parseNacosUrl(url)).toMatchObject(parsed)
})

it.each([
  ['nacos://a/b/c', 'write nacos://user:password@'],
  ['nacos://a?username=u&password=hunter2', 'write nacos://user:password@'],
  ['nacos://hunter2@a', 'user:password@'],
  ['nacos://a/开发', 'write its id'],
  ['nacos://a/dev?namespace=test', 'more than one namespace'],
  ['nacos://a?group=a+b', 'the group is invalid'],
  ['nacos://a?cluster=a_b', 'the cluster is invalid'],
  ['nacos://a:65000', 'the port plus 1000'],
])('refuses %s', (url, reason) => {
  expect(() => parseNacosUrl(url)).toThrow(expect.objectContaining({ code: 'ENGINE_URL_INVALID' }))
  expect(() => parseNacosUrl(url)).toThrow(reason)
  expect(() => parseNacosUrl(url)).not.toThrow('hunter2')
})

it("refuses a group in Dubbo's option that differs from that of the URL", async () => {
  await expect(openDubboRegistry('nacos://a?group=blue', { group: 'green' })).rejects.toThrow(
    'more than one group',
  )
})

it.each(['coordination', 'lock', 'limits', 'mq', 'ids'])('is not available as %s', async (role) => {
  await expect(connect({ registry: 'static:', [role]: 'nacos://a' })).rejects.toMatchObject({
    code: 'ENGINE_WRONG_ROLE',
  })
})
