/** An expression for a RETURNING clause that makes the commit durable even if `synchronous_commit` is off. */
export const POSTGRES_ON_DISK = `case current_setting('synchronous_commit') when 'off'
  then set_config('synchronous_commit', 'local', true) end as on_disk`
