using System.Text;
using OrleansPbft;
using static Harbour.Callers;

namespace Harbour;

/// <summary>Checks that all that the <see cref="Story"/> has stored is there, and that its waiting work completes.</summary>
internal static class Verification
{
    private const string Notices = "first second third";

    /// <param name="isWorkHeld">True while the migration of <see cref="Story.Stuck"/> still fails.</param>
    public static async Task RunAsync(Callers callers, bool isWorkHeld)
    {
        await VerifyWorkAsync(callers, isWorkHeld);
        if (!callers.SkipsLogs)
            await VerifyHistoriesAsync(callers);
        await AfterFillsAsync(() => VerifyRightsAsync(callers));
        if (!isWorkHeld)
            await AfterFillsAsync(() => VerifyQueriesAsync(callers));
        await VerifyReceiptsAsync(callers);
        await Load.VerifyAllAsync(callers);
    }

    /// <summary>Repeats reads while owners or indexes are being computed, as after raising FormatVersion.</summary>
    private static Task AfterFillsAsync(Func<Task> verify) => Expect.EventuallyAsync("The fills", "done", async () =>
        {
            try
            {
                await verify();
                return "done";
            }
            catch (PbftIndexNotReadyException filling)
            {
                return filling.Message;
            }
        });

    private static async Task VerifyWorkAsync(Callers callers, bool isWorkHeld)
    {
        var clerk = callers.Clerk;
        await ExpectVesselAsync("anna", "ada@port; 12.50");
        await ExpectVesselAsync(Story.Late, "uma@port; 2.00");
        await Story.ExpectFailedMigrationsAsync(callers, isWorkHeld ? 1 : 0);
        if (isWorkHeld)
            await Expect.ThrowsAsync<PbftMigrationPendingException>(
                "A call of the stuck vessel",
                clerk.GetGrain<IVessel>(Story.Stuck).Describe
            );
        else
            await ExpectVesselAsync(Story.Stuck, "ada@port; 6.00");
        await Expect.EventuallyAsync("The logbook", $"{Notices}; 3", clerk.GetGrain<ILogbook>(Office.Name).Read);
        await Load.ExpectCountedOnceAsync(clerk, Story.Visits, Story.ListVisits(Story.SeededVisits + 1));
        string[] surveys = ["all", .. Notices.Split(' '), .. Load.ListNames(callers)];
        await Expect.EventuallyAsync(
            "The surveys",
            string.Join(' ', surveys.Order(StringComparer.Ordinal)),
            callers.Office.ListSurveys
        );
        var ticks = await callers.Office.CountTicks();
        await Expect.EventuallyAsync("The reminder fires", true, async () => await callers.Office.CountTicks() > ticks);
        var greeting = await new KeyValueClient(clerk).GetAsync("greeting");
        Expect.Equal("The store's entry", "hello", Encoding.UTF8.GetString(greeting.Result.Value.Span));

        Task ExpectVesselAsync(string key, string facts) =>
            Expect.EventuallyAsync(
                $"The vessel {key}",
                $"{facts}; {Notices}; {Notices}",
                clerk.GetGrain<IVessel>(key).Describe
            );
    }

    private static async Task VerifyHistoriesAsync(Callers callers)
    {
        var clerk = callers.Clerk;
        var history = await clerk.GetHistoryAsync<IVessel>("anna", new() { OldestFirst = true });
        Expect.Equal(
            "The sales in the history",
            "ada@port>signer@port signer@port>uma@port uma@port>ada@port",
            string.Join(
                ' ',
                from entry in history.Entries
                from published in entry.Events ?? []
                select published.TryGet<Sold>(out var sold) ? $"{sold.Seller}>{sold.Buyer}" : published.Name
            )
        );
        Expect.Equal("The entries of the history", (12L, true), (history.Last, history.IsComplete));
        Expect.Equal(
            "The migrations in the history",
            1,
            history.Entries.Count(static entry => entry.Method == "ConvertToEuros")
        );

        Expect.Equal("The scrapped vessel exists", false, await clerk.ExistsAsync<IVessel>("wreck"));
        var erased = await clerk.GetHistoryAsync<IVessel>("wreck");
        Expect.Equal(
            "The erased history",
            "Scrap",
            string.Join(' ', erased.Entries.Select(static entry => entry.Method))
        );
        using var patience = new CancellationTokenSource(Expect.Patience);
        var events = await clerk.WatchAsync<IVessel>(key: null, after: null, patience.Token).Take(6).ToListAsync();
        Expect.Equal(
            "The events",
            "erased anna anna anna late late",
            string.Join(' ', events.Select(static published => published.IsErased ? "erased" : published.Key))
        );
    }

    private static async Task VerifyRightsAsync(Callers callers)
    {
        var (ada, uma) = (await callers.ConnectAsync("ada"), await callers.ConnectForUserAsync("uma"));
        Expect.Equal("An owner reads", true, await ada.GetStateAsync<IVessel>("anna") is not null);
        Expect.Equal("A tenant reads", true, await ada.GetStateAsync<IBerth>("south") is not null);
        Expect.Equal("A server's user reads", true, await uma.GetStateAsync<IVessel>(Story.Late) is not null);
        await Expect.ThrowsAsync<UnauthorizedAccessException>("A former owner's read", () =>
            ada.GetStateAsync<IVessel>(Story.Late)
        );
        await Expect.ThrowsAsync<UnauthorizedAccessException>(
            "A broker's read, whom edition 2 has taken off the owners",
            () => callers.CreateSigner().GetStateAsync<IBerth>("south")
        );
        var former = await callers.ConnectAsync("former");
        await Expect.ThrowsAsync<UnauthorizedAccessException>("A former clerk's call", () =>
            former.GetGrain<IOffice>(Office.Name).SetRate("EUR", 0)
        );
        Expect.Equal("The signer's name", NameOf("signer"), (await callers.CreateSigner().GetOwnRolesAsync())?.Name);
    }

    private static async Task VerifyQueriesAsync(Callers callers)
    {
        Expect.Equal("Ada's vessels", "anna stuck", await FindAsync(IVessel.ByOwner, ValueRange.Of(NameOf("ada"))));
        Expect.Equal("Anna's berth", "north", await FindAsync(IBerth.ByUse, ValueRange.Of((NameOf("ada"), "anna"))));
        Expect.Equal(
            "Ada's berths, one without a vessel",
            "south north",
            await FindAsync(IBerth.ByUse, ValueRange.Of(NameOf("ada")))
        );
        Expect.Equal(
            "The broker's berths",
            "north south",
            await FindAsync(new IndexName<IBerth>("Broker"), ValueRange.Of(NameOf("signer")))
        );
        Expect.Equal(
            "The projection",
            ("anna:ada@port late:uma@port stuck:ada@port", 0L),
            await Reports.ReadAsync(callers)
        );

        async Task<string> FindAsync<TGrain>(IndexName<TGrain> index, ValueRange range)
            where TGrain : IReplicatedGrain => string.Join(' ', (await callers.Clerk.FindKeysAsync(index, range)).Keys);
    }

    /// <summary>Verifies the old receipts with the cluster as it was and as it is, and a new proof of an old entry.</summary>
    private static async Task VerifyReceiptsAsync(Callers callers)
    {
        var clerk = callers.Clerk;
        foreach (
            var trusted in (ClusterInfo[])[await ClusterInfo.LoadAsync(callers.PathOf("cluster.json")), clerk.Cluster]
        )
        {
            Expect.Equal("The receipt of a call", "\"ada@port\"", Verify("call").Entry.Call?.ResultText);
            Expect.Equal("The receipt of a signed call", "sale/1", Verify("signed").Entry.Call?.SignedCall?.Id);
            Expect.Equal("The proof of an entry", "uma@port", BuyerIn(Verify("history")));

            VerifiedReceipt Verify(string name) =>
                Receipt.Verify(File.ReadAllText(callers.PathOf($"{name}.tlog-proof")), trusted);
        }

        if (callers.SkipsLogs)
            return;
        var proof = await clerk.GetHistoryProofAsync<IVessel>("anna", 3, HistoryParts.Events);
        Expect.Equal("A new proof of that entry", "uma@port", BuyerIn(proof.Verify(clerk.Cluster)));

        static string? BuyerIn(VerifiedReceipt proven) =>
            proven.History!.Entries.Single().Events!.Single().TryGet<Sold>(out var sold) ? sold.Buyer : null;
    }
}
