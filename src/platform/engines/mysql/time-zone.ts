import type { Finding, RunQuery } from '../finding.ts'

const COLUMNS_NAMED_MAX = 3

/** The offset of the server's default zone in minutes, now and in each further quarter of a year. */
const OFFSETS = [0, 3, 6, 9]
  .map((months) => `utc_timestamp() + interval ${months} month`)
  .map(
    (at) => `select timestampdiff(minute, ${at}, convert_tz(${at}, '+00:00', @@global.time_zone)) as minutes`,
  )
  .join(' union all ')

const CLOCK_COLUMNS = `select concat(table_name, '.', column_name) as name from information_schema.columns
where table_schema = database() and data_type in ('datetime', 'date')
  and (lower(convert(column_default using utf8mb4)) regexp 'current_|now|curdate|sysdate|localtime'
    or lower(extra) like '%on update%')
order by 1`

/** Reports columns that the server fills with its local time, unless that has the `utcOffset` of the DAL. */
export async function mysqlTimeZoneFindings(
  ask: RunQuery,
  utcOffset = '+00:00',
): Promise<readonly Finding[]> {
  const rows = await ask<{ minutes: number | string }>(OFFSETS)
  const offsets = [...new Set(rows.map(({ minutes }) => offsetText(Number(minutes))))]
  const isFixed = offsets.length === 1
  if (isFixed && (offsets[0] === '+00:00' || offsets[0] === utcOffset)) return []

  const names = (await ask<{ name: string }>(CLOCK_COLUMNS)).map(({ name }) => name)
  if (names.length === 0) return []

  const more = names.length > COLUMNS_NAMED_MAX ? ` and ${names.length - COLUMNS_NAMED_MAX} more columns` : ''
  const used = utcOffset === '+00:00' ? 'UTC by default' : `the configured ${utcOffset}`
  return [
    {
      severity: 'advice',
      what: `the server's time zone is ${offsets.join(' or ')}, and it writes the current time to ${names.slice(0, COLUMNS_NAMED_MAX).join(', ')}${more}, but fenbu/dal uses ${used}`,
      todo: isFixed
        ? `if the stored times are local, give dialect() or sharded() the option utcOffset: '${offsets[0]}'`
        : 'the option utcOffset of dialect() and sharded() cannot follow daylight saving time, so convert local times to UTC or to one fixed offset',
    },
  ]
}

function offsetText(minutes: number): string {
  const parts = [Math.floor(Math.abs(minutes) / 60), Math.abs(minutes) % 60]
  return (minutes < 0 ? '-' : '+') + parts.map((part) => String(part).padStart(2, '0')).join(':')
}
