-- The counterpart of OrleansPbft.Business/Payments.cs, with as many accounts as the variable "keys" says.
create table accounts (id int primary key, balance bigint not null default 0);
create table tellers (like accounts including all);
create table branches (like accounts including all);
create table history (account int, teller int, amount int, at timestamptz);
create table calls (id uuid primary key, result bigint, at timestamptz); -- a repeated id rolls its payment back

insert into accounts select generate_series(0, :keys - 1);
insert into tellers select generate_series(0, 999);
insert into branches select generate_series(0, 99);

create function pay(account int, teller int, amount int) returns bigint language plpgsql as $$
declare
    new_balance bigint;
begin
    update accounts set balance = balance + amount where id = account returning balance into strict new_balance;
    update tellers set balance = balance + amount where id = teller;
    update branches set balance = balance + amount where id = teller / 10;
    insert into history values (account, teller, amount, now());
    return new_balance;
end $$;

create procedure audit_pay(calls bigint) language plpgsql as $$
declare
    paid bigint := (select sum(amount) from history);
begin
    perform expect('postings', calls, (select count(*) from history));
    perform expect('balances of the accounts', paid, (select sum(balance) from accounts));
    perform expect('balances of the tellers', paid, (select sum(balance) from tellers));
    perform expect('balances of the branches', paid, (select sum(balance) from branches));
end $$;

vacuum analyze accounts, tellers, branches;
