-- The counterpart of OrleansPbft.Business/Orders.cs, with as many orders as the variable "keys" says. An order is one
-- document, as it is one state of a grain.
create table orders (id int primary key, lines jsonb compression lz4);

insert into orders
select id, jsonb_agg(
    jsonb_build_object('sku', 'SKU-' || line, 'text', md5(random()::text), 'quantity', 1, 'price', 9.95 + line))
from generate_series(0, :keys - 1) id, generate_series(0, 99) line
group by id;

create function edit(order_id int, line int) returns int language plpgsql as $$
declare
    quantity int;
begin
    update orders
    set lines = jsonb_set(lines, array[line::text, 'quantity'], to_jsonb((lines -> line -> 'quantity')::int + 1))
    where id = order_id
    returning (lines -> line -> 'quantity')::int into strict quantity;
    return quantity;
end $$;

create procedure audit_edit(calls bigint) language plpgsql as $$
begin
    perform expect('edits', calls,
        (select sum((line -> 'quantity')::int - 1) from orders, jsonb_array_elements(lines) line));
end $$;

vacuum analyze orders;
