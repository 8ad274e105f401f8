import { STALE_INSERT } from '../../../core/index.ts'
import { quoted } from '../../../engines/session.ts'
import { GUARD } from '../move/engine.ts'
import { literal } from '../move/postgres-definition.ts'
import { type Guard, type GuardEngine, isOtherBucketSql, isOutsideSql, MASK, UUID_PATTERN } from './engine.ts'

/** Applies `untypedKey` of core/key-text.ts to `k`. */
const UNTYPE = `if k ~ '^[+-]?[0-9]+$' then k := k::numeric::text; elsif k ~ '${UUID_PATTERN}' then k := lower(k); end if;`

/**
 * Computes `murmur3` of core/hash.ts from `k` into `h`, without its highest bit, so that it fits an `integer`. The large
 * factors are written as signed 32-bit numbers, so that no product overflows a `bigint`.
 */
const HASH = `bytes := convert_to(k, 'UTF8') || decode('000000', 'hex');
  size := length(bytes) - 3;
  for i in 0 .. size - 1 by 4 loop
    block := get_byte(bytes, i) + get_byte(bytes, i + 1) * 256 + get_byte(bytes, i + 2) * 65536 + get_byte(bytes, i + 3) * 16777216::bigint;
    block := (block * -862048943) ${MASK};
    h := h # (((((block << 15) | (block >> 17)) ${MASK}) * 461845907) ${MASK});
    if i + 4 <= size then h := ((((h << 13) | (h >> 19)) ${MASK}) * 5 + 3864292196) ${MASK}; end if;
  end loop;
  h := h # size;
  h := ((h # (h >> 16)) * -2048144789) ${MASK};
  h := ((h # (h >> 13)) * -1028477387) ${MASK};
  h := (h # (h >> 16)) & 2147483647;`

/** A guard is a trigger and a function of the same name. A WHEN clause would prevent a change of the key's type. */
export const postgresGuards: GuardEngine = {
  hasDefiners: false,

  // The owner of a table can drop its trigger. The function of another role then stays, and has no effect.
  listSql: `select tgname, relname, format('drop trigger if exists %I on %s', tgname, tgrelid::regclass), 1
  from pg_trigger join pg_class c on c.oid = tgrelid where starts_with(tgname, '${GUARD}') and not relispartition and pg_table_is_visible(c.oid)
  union all select proname, '', format('drop function if exists %s cascade', oid::regprocedure), 2
  from pg_proc where starts_with(proname, '${GUARD}') and pg_function_is_visible(oid) and pg_has_role(proowner, 'usage') order by 4`,

  createSql(name, guard) {
    const [statements, isMisplaced] = testOf(guard)
    const isRecorded = guard.recorded.map((text) => `strpos(layout, ${literal(text)}) > 0`).join(' and ')

    // Only the key of another shard reaches the inner condition, so that other inserts need no privilege on `fenbu_layout`.
    const body = `declare k text collate "C"; bytes bytea; size integer; block bigint; h bigint := 0;
begin
  ${statements}
  if ${isMisplaced} then
    if current_setting('fenbu.rebalance', true) is distinct from 'on' and exists (select from fenbu_layout where ${isRecorded}) then
      raise exception '${STALE_INSERT}';
    end if;
  end if;
  return null;
end`
    return [
      `create or replace function ${name}() returns trigger language plpgsql as ${literal(body)}`,
      `create trigger ${name} after insert on ${quoted('postgres', guard.table)} for each row execute function ${name}()`,
    ]
  },
}

/** The statements that examine the key, and the condition that is then true if it belongs to another shard. */
function testOf({ key, keys }: Guard): [statements: string, condition: string] {
  // A session keeps the plan of an expression, and `new.key` would fail in it after a migration has widened that column.
  const value = `execute ${literal(`select ($1).${quoted('postgres', key.name)}::text`)} into k using new;`
  const text = `${value} k := rtrim(k); if k is null then return null; end if;`
  if (keys.type === 'range') return [text, isOutsideSql('k::numeric', keys)]

  const untype = keys.isUntyped && key.kind !== 'integer' ? UNTYPE : ''
  return [`${text} ${untype} ${HASH}`, isOtherBucketSql('h::integer', keys.buckets)]
}
