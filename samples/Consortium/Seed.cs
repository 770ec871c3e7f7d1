using System.Security.Cryptography;
using OrleansPbft;

namespace Consortium;

/// <summary>Fills the market with calls that are signed in C#. The browser's keys later replace these keys.</summary>
internal static class Seed
{
    public static async Task CreateAsync(Organisation gallery, Organisation bank)
    {
        using ECDsa adaKey = NewKey(),
            samKey = NewKey(),
            bobKey = NewKey(),
            eveKey = NewKey();
        var ada = await EnrollAsync(gallery, Person.Ada, adaKey);
        var sam = await EnrollAsync(gallery, Person.Sam, samKey);
        var bob = await EnrollAsync(bank, Person.Bob, bobKey);
        await EnrollAsync(bank, Person.Eve, eveKey);

        foreach (var person in Person.Traders)
            await (person.Domain == bank.Domain ? bob : ada).GetGrain<IAccount>(person.Name).Open();
        await ada.GetGrain<IToken>("coin").ProposeMint(4000);
        await bob.GetGrain<IToken>("coin").ApproveMint(Person.Ada.Name, number: 1);
        foreach (var person in Person.Traders.Except([Person.Ada]))
            await ada.GetGrain<IAccount>(Person.Ada.Name).Pay(person.Name, 1000);
        await bob.GetGrain<IToken>("coin").ProposeMint(500);

        await ada.GetGrain<IAsset>("vase").Create(new("teal", Size: 40, Person.Ada.Name, Value: 300));
        await ada.GetGrain<IAsset>("rug").Create(new("crimson", Size: 200, Person.Bob.Name, Value: 700));
        await bob.GetGrain<IAsset>("rug").Give(Person.Ada.Name);
        await ada.GetGrain<IAsset>("lamp").Create(new("gold", Size: 60, Person.Sam.Name, Value: 250));
        await sam.GetGrain<IAuction>("first").Open(sam.GetGrain<IAsset>("lamp"));
    }

    private static ECDsa NewKey() => ECDsa.Create(ECCurve.NamedCurves.nistP256);

    private static async Task<SigningClient> EnrollAsync(Organisation organisation, Person person, ECDsa key)
    {
        var client = new SigningClient(key, organisation.Server.Cluster, new CallRelay(organisation.Server));
        await organisation.EnrollAsync(person, client.CreateConsent(person.Name));
        return client;
    }
}
