using OrleansPbft.Client;
using OrleansPbft.ReplicatedGrains;
using PbftApp.Grains;

// This program plays three people, each with a key file of its own. Start it in the same folder as the silo.
await using var authority = await ConnectAsync("authority.pem");
await using var teller = await ConnectAsync("teller.pem");
await using var alice = await ConnectAsync("alice.pem");
await authority.SetRolesAsync(teller.Id, "tess", ["teller"]);
await authority.SetRolesAsync(alice.Id, "alice", []);

await teller.GetGrain<IAccount>("alice").Deposit(100);
Console.WriteLine($"alice has {await alice.GetGrain<IAccount>("alice").Balance()}.");

static Task<PbftClient> ConnectAsync(string keyFile) =>
    PbftClient.ConnectAsync("http://127.0.0.1:5080", new() { KeyFile = keyFile });
