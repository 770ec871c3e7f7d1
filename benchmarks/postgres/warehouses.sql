-- The counterpart of OrleansPbft.Business/Warehouses.cs, with as many items as the variable "keys" says.
create table items (id int primary key, name text, price numeric);
create table warehouses (id int primary key, tax numeric);
create table stock (warehouse int, item int, quantity int, sold int, orders int, info text, primary key (warehouse, item));
create table districts (id int primary key, tax numeric, last_order int);
create table customers (district int, id int, name text, discount numeric, primary key (district, id));
create table order_headers (district int, id int, customer int, lines int, at timestamptz, primary key (district, id));
create table undelivered (district int, order_id int, primary key (district, order_id));
create table order_lines (
    district int, order_id int, line int, item int, quantity int, amount numeric, info text,
    primary key (district, order_id, line));

insert into items select id, 'Item ' || id, 0.95 + id % 100 from generate_series(0, :keys - 1) id;
insert into warehouses select generate_series(0, 3), 0.07;
insert into stock select warehouses.id, items.id, 100, 0, 0, md5(random()::text) from warehouses, items;
insert into districts select generate_series(0, 39), 0.02, 0;
insert into customers
select districts.id, number, 'Customer ' || number, number % 50 * 0.01 from districts, generate_series(0, 299) number;

-- pgbench has no arrays, so this function draws the items and quantities itself. The items are in ascending order,
-- so two orders cannot deadlock.
create function new_order(district_id int, customer_id int, line_count int, item_count int)
returns numeric language plpgsql as $$
declare
    items_per_line int := item_count / line_count;
    order_number int;
    item_id int;
    wanted int;
    line_amount numeric;
    stock_info text;
    district_tax numeric;
    total numeric := 0;
begin
    update districts set last_order = last_order + 1 where id = district_id
    returning last_order, tax into strict order_number, district_tax;
    insert into order_headers values (district_id, order_number, customer_id, line_count, now());
    insert into undelivered values (district_id, order_number);
    for line_number in 0 .. line_count - 1 loop
        item_id := line_number * items_per_line + floor(random() * items_per_line);
        wanted := 1 + floor(random() * 10);
        select price * wanted into strict line_amount from items where id = item_id;
        update stock
        set quantity = quantity - wanted + case when quantity - wanted < 10 then 91 else 0 end,
            sold = sold + wanted,
            orders = orders + 1
        where warehouse = district_id / 10 and item = item_id
        returning info into strict stock_info;
        insert into order_lines values (district_id, order_number, line_number, item_id, wanted, line_amount, stock_info);
        total := total + line_amount;
    end loop;
    return total
        * (1 - (select discount from customers where district = district_id and id = customer_id))
        * (1 + district_tax + (select tax from warehouses where id = district_id / 10));
end $$;

create procedure audit_neworder(calls bigint) language plpgsql as $$
begin
    perform expect('new orders', calls, (select count(*) from order_headers));
    perform expect('order lines', (select sum(lines) from order_headers), (select count(*) from order_lines));
    perform expect('units sold', (select sum(quantity) from order_lines), (select sum(sold) from stock));
end $$;

vacuum analyze items, warehouses, stock, districts, customers;
