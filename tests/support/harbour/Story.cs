using OrleansPbft;
using static Harbour.Callers;

namespace Harbour;

/// <summary>The steps that fill a cluster, in their order. <see cref="Verification"/> knows what they leave.</summary>
/// <remarks>The frozen directories are the result of these steps, so keep what the steps store.</remarks>
internal static class Story
{
    /// <summary>The vessel whose migration fails until the last step, or until edition 3.</summary>
    public const string Stuck = "stuck";

    /// <summary>The vessel whose migration fails only for a while.</summary>
    public const string Late = "late";

    /// <summary>The tally of the story. A log indexes only each 16th event of a grain, so the tally gets more than that.</summary>
    public const string Visits = "visits";

    public const int SeededVisits = 20;

    /// <summary>With edition 1: gives names, stores grains through each kind of caller, and keeps receipts.</summary>
    public static async Task SeedAsync(Callers callers)
    {
        await EnrollAsync(callers);
        var clerk = callers.Clerk;
        await callers.Office.SetRate("EUR", 1);
        await new KeyValueClient(clerk).PutAsync("greeting", "hello"u8.ToArray());
        foreach (var key in (string[])["anna", "wreck"])
            await clerk.GetGrain<IVessel>(key).WithCallId($"register/{key}").Register(NameOf("ada"), "EUR", 1250);
        await clerk.GetGrain<IVessel>(Late).Register(NameOf("ada"), "NOK", 400);
        await clerk.GetGrain<IVessel>(Stuck).Register(NameOf("ada"), "ISK", 300);
        await clerk.GetGrain<IBerth>("north").Let(NameOf("ada"), NameOf("signer"), "anna");
        await clerk.GetGrain<IBerth>("south").Let(NameOf("ada"), NameOf("signer"), vessel: null);

        var ada = (await callers.ConnectAsync("ada")).WithReceipt();
        await ada.GetGrain<IVessel>("wreck").Sell(NameOf("signer"));
        await ada.GetGrain<IVessel>("anna").Sell(NameOf("signer"));
        await SaveAsync(callers, "call", await ada.GetReceiptAsync());
        var signer = callers.CreateSigner().WithReceipt();
        await signer.GetGrain<IVessel>("anna").WithCallId("sale/1").Sell(NameOf("uma"));
        await SaveAsync(callers, "signed", await signer.GetReceiptAsync());
        await SaveAsync(callers, "history", await clerk.GetHistoryProofAsync<IVessel>("anna", 3, HistoryParts.Events));
        await (await callers.ConnectForUserAsync("uma")).GetGrain<IVessel>("anna").Sell(NameOf("ada"));
        await File.WriteAllTextAsync(callers.PathOf("cluster.json"), clerk.Cluster.ToJson());

        var tally = clerk.GetGrain<ITally>(Visits);
        await Task.WhenAll(Enumerable.Range(0, SeededVisits).Select(visit => tally.Count($"{visit}")));
        await AnnounceAsync(callers, "first");
        await callers.Office.AskAll("all");
        await Expect.EventuallyAsync("The first surveys", "all first", callers.Office.ListSurveys);
        await Expect.EventuallyAsync(
            "The first notice",
            "ada@port; 300 cents of ISK; first; first",
            clerk.GetGrain<IVessel>(Stuck).Describe
        );
        await Load.ExpectCountedOnceAsync(clerk, Visits, ListVisits(SeededVisits));
        await callers.Office.StartClock();
        await Reports.ReadAsync(callers);
    }

    /// <summary>With edition 2: has work held for two vessels, and releases one of them.</summary>
    public static async Task HoldAsync(Callers callers)
    {
        var clerk = callers.Clerk;
        await ExpectFailedMigrationsAsync(callers, 2);
        await AnnounceAsync(callers, "second");
        await Expect.EventuallyAsync(
            "The second notice",
            "ada@port; 12.50; first second; first second",
            clerk.GetGrain<IVessel>("anna").Describe
        );
        await callers.Office.SetRate("NOK", 0.5m);
        await ExpectFailedMigrationsAsync(callers, 1);
        await Expect.EventuallyAsync(
            "The work that was held",
            "ada@port; 2.00; first second; first second",
            clerk.GetGrain<IVessel>(Late).Describe
        );
        await Reports.ReadAsync(callers);
    }

    /// <summary>Causes each kind of scheduled work and an erasure, and waits for none of them.</summary>
    public static async Task QueueAsync(Callers callers)
    {
        var ada = await callers.ConnectAsync("ada");
        await ada.GetGrain<IVessel>(Late).WithCallId("sale/2").Sell(NameOf("signer"));
        await callers.CreateSigner().GetGrain<IVessel>(Late).WithCallId("sale/3").Sell(NameOf("uma"));
        await Expect.ThrowsAsync<UnauthorizedAccessException>("A sale by a former owner", () =>
            ada.GetGrain<IVessel>(Late).WithCallId("sale/4").Sell(NameOf("ada"))
        );
        await callers.Clerk.GetGrain<IVessel>("wreck").Scrap();
        await callers.CreateSigner().GetGrain<ITally>(Visits).Count($"{SeededVisits}");
        await AnnounceAsync(callers, "third");
    }

    /// <summary>Makes the replicas save their state, which they do at the first checkpoint after 4 MiB of records.</summary>
    public static async Task FillJournalAsync(Callers callers)
    {
        for (var i = 0; i < 160; i++)
            await new KeyValueClient(callers.Clerk).PutAsync("filler", new byte[40 << 10]);
    }

    /// <summary>Lets the last migration succeed at its next attempt.</summary>
    public static Task SetLastRateAsync(Callers callers) => callers.Office.SetRate("ISK", Office.DefaultRate);

    public static string[] ListVisits(int count) => [.. Enumerable.Range(0, count).Select(static visit => $"{visit}")];

    public static Task ExpectFailedMigrationsAsync(Callers callers, long failed) =>
        Expect.EventuallyAsync("The scan and its failures", (false, failed), async () =>
        {
            var status = await callers.Clerk.GetMigrationStatusAsync<IVessel>();
            return (status.IsScanning, status.Failed);
        });

    private static async Task EnrollAsync(Callers callers)
    {
        var authority = await callers.ConnectAsync("authority");
        await EnrollAsync("clerk", "clerk");
        await EnrollAsync("ada");
        await authority.AllowUsersAsync(await EnrollAsync("web"), new UserGrant(Domain, []));
        await authority.RemoveRolesAsync(await EnrollAsync("former", "clerk"));
        var signer = NameOf("signer");
        await authority.EnrollSigningUserAsync(callers.CreateSigner().CreateConsent(signer), signer, []);

        async Task<ClientId> EnrollAsync(string person, params string[] roles)
        {
            using var key = KeyFile.LoadOrCreate(callers.PathOf($"{person}.pem"));
            await authority.EnrollClientAsync(KeyConsent.Create(key, NameOf(person)), NameOf(person), roles);
            return key.ClientId;
        }
    }

    private static Task AnnounceAsync(Callers callers, string notice) =>
        callers.Office.Announce(
            notice,
            [.. ((string[])[Stuck, Late, "anna"]).Select(key => callers.Clerk.GetGrain<IVessel>(key))]
        );

    private static Task SaveAsync(Callers callers, string name, Receipt receipt) =>
        File.WriteAllTextAsync(callers.PathOf($"{name}.tlog-proof"), receipt.ToString());
}
