// The commands on MySQL, as far as they need no server.
import { describe, expect, it } from 'vitest'
import { allMysqlFindings } from '../../../src/tools/cli/diagnosis/mysql-findings.ts'
import { refusedAddress } from '../../free-port.ts'
import { EXIT, fenbu } from './command-line.ts'

describe('fenbu doctor', () => {
  const STATE = { version: '8.4.2', flush: 1, hasLog: 1, syncLog: 1, readOnly: 0, name: null, minutes: 0 }

  /** `show` answers the statements `show global …`. */
  function findingsOf(state: object, show = (_text: string): object[] => []) {
    return allMysqlFindings(async (text) => {
      if (text.startsWith('show global')) return show(text)
      return /version\(\)|database\(\)|minutes/.test(text) ? [{ ...STATE, ...state }] : []
    })
  }

  it('gives the fallback of semi-synchronous replication as advice', async () => {
    expect(
      await findingsOf({}, (text) => [{ Value: text.includes('variables') ? 'ON' : 'OFF' }]),
    ).toMatchObject([{ severity: 'advice', what: expect.stringContaining('has fallen back') }])
  })

  it('passes a server that refuses to show its replication', async () => {
    const refuse = () => {
      throw Object.assign(new Error('denied'), { errno: 1142, sqlState: '42000' })
    }
    expect(await findingsOf({}, refuse)).toEqual([])
  })

  it('says that only XA needs a later version than MySQL 8.0', async () => {
    expect(await findingsOf({ version: '8.0.33' })).toMatchObject([
      { severity: 'unfit', todo: expect.stringContaining('Only XA needs this') },
    ])
  })
})

it.each(['mysql', 'mariadb'])(
  'fenbu rules refuses %s: and says where rules can be stored',
  async (scheme) => {
    expect(await fenbu('rules', 'get', '--url', `${scheme}://${await refusedAddress()}/shop`)).toMatchObject({
      exitCode: EXIT.USAGE,
      stderr: expect.stringMatching(/cannot store rules; keep them in a file.*ENGINE_WRONG_ROLE/s),
    })
  },
)
