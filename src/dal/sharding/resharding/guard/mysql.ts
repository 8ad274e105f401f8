import { STALE_INSERT } from '../../../core/index.ts'
import { quoted } from '../../../engines/session.ts'
import { GUARD } from '../move/engine.ts'
import { type Guard, type GuardEngine, isOtherBucketSql, isOutsideSql, MASK, UUID_PATTERN } from './engine.ts'

const DECLARATIONS = `declare k, digits longtext character set utf8mb4 collate utf8mb4_bin; declare bytes longblob;
  declare i integer default 1; declare h, block bigint unsigned default 0;`

/** Applies `untypedKey` of core/key-text.ts to `k`. A `$` also matches before a final line break, so the length is compared. */
const UNTYPE = `set digits = if(ascii(k) in (ascii('+'), ascii('-')), substr(k, 2), k);
  if length(digits) > 0 and digits not regexp '[^0-9]' then
    set digits = trim(leading '0' from digits);
    set k = if(length(digits) = 0, '0', concat(if(ascii(k) = ascii('-'), '-', ''), digits));
  elseif length(k) = 36 and k regexp '${UUID_PATTERN}' then set k = lower(k);
  end if;`

/** Computes `murmur3` of core/hash.ts from `k` into `h`. */
const HASH = `set bytes = k;
  while i <= length(bytes) do
    set block = (cast(conv(hex(reverse(substr(bytes, i, 4))), 16, 10) as unsigned) * 3432918353) ${MASK};
    set h = h ^ (((((block << 15) | (block >> 17)) ${MASK}) * 461845907) ${MASK});
    if i + 3 <= length(bytes) then set h = ((((h << 13) | (h >> 19)) ${MASK}) * 5 + 3864292196) ${MASK}; end if;
    set i = i + 4;
  end while;
  set h = h ^ length(bytes);
  set h = ((h ^ (h >> 16)) * 2246822507) ${MASK};
  set h = ((h ^ (h >> 13)) * 3266489909) ${MASK};
  set h = h ^ (h >> 16);`

export const mysqlGuards: GuardEngine = {
  hasDefiners: true,

  listSql: `select trigger_name, event_object_table, concat('drop trigger if exists \`', replace(trigger_name, '\`', '\`\`'), '\`'), definer
  from information_schema.triggers where trigger_schema = database() and instr(trigger_name, '${GUARD}') = 1`,

  createSql(name, guard) {
    const [statements, isMisplaced] = testOf(guard)
    const isRecorded = guard.recorded
      .map((text) => `instr(cast(layout as binary), x'${Buffer.from(text).toString('hex')}') > 0`)
      .join(' and ')

    // Only the key of another shard reaches the inner condition, so that other inserts do not read `fenbu_layout`.
    return [
      `create trigger ${name} after insert on ${quoted('mysql', guard.table)} for each row begin
  ${statements}
  if ${isMisplaced} then
    if @fenbu_rebalance is null and exists (select 1 from fenbu_layout where ${isRecorded}) then
      signal sqlstate '45000' set message_text = '${STALE_INSERT}';
    end if;
  end if;
end`,
    ]
  },
}

/** The statements that examine the key, and the condition that is then true if it belongs to another shard. */
function testOf({ key, keys }: Guard): [statements: string, condition: string] {
  const value = `new.${quoted('mysql', key.name)}`
  if (keys.type === 'range') return ['', isOutsideSql(value, keys)]

  // The addition removes the leading zeros of `zerofill`.
  const isInteger = key.kind === 'integer'
  const text = isInteger ? `${value} + 0` : `rtrim(convert(${value} using utf8mb4))`
  const untype = keys.isUntyped && !isInteger ? UNTYPE : ''
  return [`${DECLARATIONS} set k = ${text}; ${untype} ${HASH}`, isOtherBucketSql('h', keys.buckets)]
}
