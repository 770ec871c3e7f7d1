-- The counterpart of OrleansPbft.Business/Wallets.cs, with as many wallets as the variable "keys" says.
create table wallets (id int primary key, units bigint not null check (units >= 0));
create index on wallets (units);
create table wallet_history (wallet int, at timestamptz, id uuid, units bigint, primary key (wallet, at, id));
create table wallet_events (position bigserial primary key, wallet int, receiver int, units int, at timestamptz);
create table transfers (id uuid primary key, at timestamptz); -- a repeated id rolls its transfer back

insert into wallets select generate_series(0, :keys - 1), 1000000;

create function change_wallet(transfer uuid, wallet int, amount int) returns void language plpgsql as $$
declare
    new_units bigint;
begin
    update wallets set units = units + amount where id = wallet returning units into strict new_units;
    insert into wallet_history values (wallet, now(), transfer, new_units);
end $$;

create function transfer(id uuid, sender int, receiver int, amount int) returns void language plpgsql as $$
begin
    insert into transfers values (id, now());
    -- The lower key is locked first, so that two transfers cannot deadlock.
    perform change_wallet(id, least(sender, receiver), sign(sender - receiver)::int * amount);
    perform change_wallet(id, greatest(sender, receiver), sign(receiver - sender)::int * amount);
    insert into wallet_events (wallet, receiver, units, at) values (sender, receiver, amount, now());
end $$;

create procedure audit_transfer(calls bigint) language plpgsql as $$
begin
    perform expect('transfers', calls, (select count(*) from transfers));
    perform expect('events', calls, (select count(*) from wallet_events));
    perform expect('entries of the histories', 2 * calls, (select count(*) from wallet_history));
    perform expect('balances of the wallets', 1000000 * count(*), sum(units)) from wallets;
end $$;

vacuum analyze wallets;
