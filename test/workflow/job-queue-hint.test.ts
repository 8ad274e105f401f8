import { existsSync } from 'node:fs'
import { expect, it } from 'vitest'
import { connect } from '../../src/index.ts'
import { parseMqUrl } from '../../src/mq/connection/url.ts'

const GUIDE = 'docs/guide/job-queue.md'

it.each(['postgres://db/shop', 'mysql://db/shop', 'sqlite:shop.db', 'rediss://cache'])(
  'the refusal of %s as a broker names the guide to the job queue',
  async (url) => {
    await expect(connect({ mq: url })).rejects.toThrow(GUIDE)
    expect(() => parseMqUrl(url)).toThrow(GUIDE)
    expect(existsSync(GUIDE)).toBe(true)
  },
)
