-- The orders of Saga.java, and the columns that the saga engine uses.
CREATE TABLE orders (id INT PRIMARY KEY, paid BOOL DEFAULT FALSE, shipped BOOL DEFAULT FALSE);
CREATE TABLE seata_state_machine_def (
  id TEXT PRIMARY KEY, name TEXT, tenant_id TEXT, app_name TEXT, type TEXT, comment_ TEXT, ver TEXT, status TEXT,
  recover_strategy TEXT, content TEXT, gmt_create TIMESTAMP
);
CREATE TABLE seata_state_machine_inst (
  id TEXT PRIMARY KEY, machine_id TEXT, tenant_id TEXT, parent_id TEXT, business_key TEXT, status TEXT,
  compensation_status TEXT, start_params TEXT, end_params TEXT, excep VARBINARY, is_running BOOL,
  gmt_started TIMESTAMP, gmt_updated TIMESTAMP, gmt_end TIMESTAMP
);
CREATE TABLE seata_state_inst (
  id TEXT, machine_inst_id TEXT, name TEXT, type TEXT, service_name TEXT, service_method TEXT, service_type TEXT,
  business_key TEXT, state_id_compensated_for TEXT, state_id_retried_for TEXT, status TEXT, input_params TEXT,
  output_params TEXT, excep VARBINARY, is_for_update BOOL, gmt_started TIMESTAMP, gmt_updated TIMESTAMP,
  gmt_end TIMESTAMP, PRIMARY KEY (machine_inst_id, id)
);
