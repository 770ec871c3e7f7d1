using Microsoft.Extensions.Configuration;
using OrleansPbft;
using PbftApp.Grains;

var settings = new ConfigurationBuilder()
    .AddJsonFile("appsettings.json")
    .AddEnvironmentVariables()
    .AddCommandLine(args)
    .Build();

// This program plays three people, each with a key file of its own. Start it in the same folder as the silo.
await using var authority = await ConnectAsync("authority.pem");
await using var teller = await ConnectAsync("teller.pem");
await using var alice = await ConnectAsync("alice.pem");
await authority.SetRolesAsync(teller.Id, "tess", ["teller"]);
await authority.SetRolesAsync(alice.Id, "alice", []);

var call = teller.WithReceipt();
await call.GetGrain<IAccount>("alice").Deposit(100);
Console.WriteLine($"alice has {await alice.GetGrain<IAccount>("alice").Balance()}.");

// The receipt proves the deposit to anybody who knows the cluster's public keys, also without a network.
var receipt = await call.GetReceiptAsync();
await File.WriteAllTextAsync("deposit.tlog-proof", receipt.ToString());
await File.WriteAllTextAsync("cluster.json", teller.Cluster.ToJson());
Console.WriteLine($"\nThe receipt deposit.tlog-proof proves this:\n{receipt.Verify(teller.Cluster)}");

// A federation needs a client folder instead of an address.
Task<PbftClient> ConnectAsync(string keyFile) =>
    PbftClient.ConnectAsync(
        settings["Pbft:Client:Folder"] is { } folder
            ? new() { Folder = folder, KeyFile = keyFile }
            : new() { Endpoint = settings["Pbft:Client:Endpoint"], KeyFile = keyFile }
    );
