import { expect, it } from 'vitest'
import { isFenbuError } from '../../../src/platform/base/index.ts'
import { openConsul } from '../../../src/platform/engines/consul/index.ts'
import { openEtcd } from '../../../src/platform/engines/etcd/index.ts'
import { engineUrl } from '../../../src/platform/engines/index.ts'
import { parseNacosUrl } from '../../../src/platform/engines/nacos/url.ts'
import { parseRedisUrl } from '../../../src/platform/engines/redis/url.ts'
import { effort, firstSeed } from '../../effort.ts'

const PIECES = 'a 1 :1 , @ : / ? & = % %2F %zz . .. [::1] [ # 键 sentinel=m cluster=true namespace=n'.split(
  ' ',
)
// None of these does any I/O.
const PARSERS = {
  redis: (url) => parseRedisUrl(engineUrl(url)),
  etcd: openEtcd,
  consul: openConsul,
  nacos: parseNacosUrl,
}

it.each(Object.keys(PARSERS))('any text after %s:// is parsed, or refused with a typed error', (scheme) => {
  let state = firstSeed
  const next = (below) => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0
    return (state >>> 16) % below
  }
  const outcomes = new Set()
  for (let round = 0; round < 8_000 * effort; round++) {
    const url = `${scheme}://${Array.from({ length: 1 + next(7) }, () => PIECES[next(PIECES.length)]).join('')}`
    try {
      PARSERS[scheme](url)
      outcomes.add('parsed')
    } catch (error) {
      outcomes.add(isFenbuError(error) ? 'refused' : `${url}: ${error}`)
    }
  }
  expect([...outcomes].sort()).toEqual(['parsed', 'refused'])
})
