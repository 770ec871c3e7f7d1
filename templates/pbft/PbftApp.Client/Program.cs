using Microsoft.Extensions.Configuration;
using OrleansPbft;
using PbftApp.Grains;

var settings = new ConfigurationBuilder()
    .AddJsonFile("appsettings.json")
    .AddEnvironmentVariables()
    .AddCommandLine(args)
    .Build()
    .GetSection("Pbft:Client")
    .Get<Settings>(binder => binder.ErrorOnUnknownConfiguration = true)!;

// This program plays four people, each with a key file of its own. Start it in the same folder as the silo.
await using var authority = await ConnectAsync("authority.pem");
await using var teller = await EnrollAsync("teller.pem", "tess@bank", "teller");
await using var alice = await EnrollAsync("alice.pem", "alice@bank");
await using var bob = await EnrollAsync("bob.pem", "bob@bank");

await teller.GetGrain<IAccount>("alice@bank").Deposit(70);
await teller.GetGrain<IAccount>("bob@bank").Deposit(30);
await bob.GetGrain<IAccount>("bob@bank").Transfer(bob.GetGrain<IAccount>("alice@bank"), 30);
Console.WriteLine($"alice has {await alice.GetGrain<IAccount>("alice@bank").Balance()}.");

// Alice proves the payment, but not her balance, to anybody who knows the cluster's public keys.
var payment = (await alice.GetHistoryAsync<IAccount>("alice@bank")).Entries[0];
var receipt = await alice.GetHistoryProofAsync<IAccount>("alice@bank", payment.Number, HistoryParts.Events);
await File.WriteAllTextAsync("payment.tlog-proof", receipt.ToString());
await File.WriteAllTextAsync("cluster.json", teller.Cluster.ToJson());
Console.WriteLine($"\nThe receipt payment.tlog-proof proves this:\n{receipt.Verify(teller.Cluster)}");

// A person's key consents to its name, and the bank's authority then gives it that name.
async Task<PbftClient> EnrollAsync(string keyFile, string name, params string[] roles)
{
    using var key = KeyFile.LoadOrCreate(keyFile);
    await authority.EnrollClientAsync(KeyConsent.Create(key, name), name, roles);
    return await ConnectAsync(keyFile);
}

// A federation needs a client folder instead of an address.
Task<PbftClient> ConnectAsync(string keyFile) =>
    PbftClient.ConnectAsync(
        settings.Folder is { } folder
            ? new() { Folder = folder, KeyFile = keyFile }
            : new()
            {
                Endpoints = [settings.Endpoint],
                Token = settings.Token,
                KeyFile = keyFile,
            }
    );

internal sealed record Settings(Uri Endpoint, string? Folder = null, string? Token = null);
