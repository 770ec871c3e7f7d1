using Microsoft.Extensions.Configuration;
using OrleansPbft;
using PbftApp.Grains;

var settings = new ConfigurationBuilder()
    .AddJsonFile("appsettings.json")
    .AddEnvironmentVariables()
    .AddCommandLine(args)
    .Build();

// This program plays four people, each with a key file of its own. Start it in the same folder as the silo.
await using var authority = await ConnectAsync("authority.pem");
await using var teller = await ConnectAsync("teller.pem");
await using var alice = await ConnectAsync("alice.pem");
await using var bob = await ConnectAsync("bob.pem");
await authority.SetRolesAsync(teller.Id, "tess", ["teller"]);
await authority.SetRolesAsync(alice.Id, "alice", []);
await authority.SetRolesAsync(bob.Id, "bob", []);

await teller.GetGrain<IAccount>("alice").Deposit(70);
await teller.GetGrain<IAccount>("bob").Deposit(30);
await bob.GetGrain<IAccount>("bob").Transfer(bob.GetGrain<IAccount>("alice"), 30);
Console.WriteLine($"alice has {await alice.GetGrain<IAccount>("alice").Balance()}.");

// Alice proves the payment, but not her balance, to anybody who knows the cluster's public keys.
var payment = (await alice.GetHistoryAsync<IAccount>("alice")).Entries[0];
var receipt = await alice.GetHistoryProofAsync<IAccount>("alice", payment.Number, HistoryParts.Events);
await File.WriteAllTextAsync("payment.tlog-proof", receipt.ToString());
await File.WriteAllTextAsync("cluster.json", teller.Cluster.ToJson());
Console.WriteLine($"\nThe receipt payment.tlog-proof proves this:\n{receipt.Verify(teller.Cluster)}");

// A federation needs a client folder instead of an address.
Task<PbftClient> ConnectAsync(string keyFile) =>
    PbftClient.ConnectAsync(
        settings["Pbft:Client:Folder"] is { } folder
            ? new() { Folder = folder, KeyFile = keyFile }
            : new() { Endpoint = settings["Pbft:Client:Endpoint"], KeyFile = keyFile }
    );
