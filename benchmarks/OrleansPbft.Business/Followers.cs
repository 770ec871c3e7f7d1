using System.Diagnostics;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Benchmarks;

namespace OrleansPbft.Business;

/// <summary>
/// Runs a subscriber or a projection beside one run of payments, and waits until it has caught up. It ends with the run,
/// so that it costs other runs in the same cluster nothing.
/// </summary>
internal static class Followers<TAccount>
    where TAccount : IReplicatedGrain
{
    private static readonly TimeSpan CatchUpTimeout = TimeSpan.FromMinutes(5);

    /// <summary>Throws unless the subscriber gets one event for each payment, with its amount.</summary>
    public static async Task<Measurement> WatchAsync(PbftClient client, PaymentLoad load, Func<Task<Measurement>> pay)
    {
        var events = load.Payments;
        var amount = load.AmountPaid;
        var start = await client.GetLatestEventPositionAsync<TAccount>();
        using var stop = new CancellationTokenSource();
        var watching = Task.Run(CountAsync);
        var measured = await pay();
        var catchUp = Stopwatch.StartNew();
        stop.CancelAfter(CatchUpTimeout);
        while (Volatile.Read(ref events) < load.Payments && !watching.IsCompleted)
            await Task.Delay(10);
        await stop.CancelAsync();
        await watching;
        Audit.Expect("count and amount of the events", (load.Payments, load.AmountPaid), (events, amount));
        return measured.WithCatchUp(catchUp.Elapsed);

        async Task CountAsync()
        {
            try
            {
                await foreach (var published in client.WatchAsync<TAccount>(key: null, start, stop.Token))
                {
                    amount += published.TryGet<Paid>(out var paid) ? paid.Amount : 0;
                    Interlocked.Increment(ref events);
                }
            }
            catch (OperationCanceledException) when (stop.IsCancellationRequested)
            {
                // Cancellation is the normal end of a subscription.
            }
        }
    }

    /// <summary>Throws unless the balances in SQLite add up.</summary>
    public static async Task<Measurement> ProjectAsync(Clients clients, PaymentLoad load, Func<Task<Measurement>> pay)
    {
        var client = await clients.GetAsync("projection");
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton<IPbftClient>(client);
        builder.Services.AddPbftProjection<Balances>(
            static map =>
                map.From<TAccount>()
                    .MapFields(static (string _, AccountFields account) => new BalanceRow { Cents = account.Cents }),
            options => options.UseSqlite($"Data Source={Path.Combine(clients.Folder, typeof(TAccount).Name)}.db")
        );
        using var host = builder.Build();
        await using var tables = host.Services.GetRequiredService<IDbContextFactory<Balances>>().CreateDbContext();
        await tables.Database.EnsureCreatedAsync();
        var projection = host.Services.GetRequiredService<Projection<Balances>>();
        await host.StartAsync();
        await CatchUpAsync();

        var measured = await pay();
        var catchUp = Stopwatch.StartNew();
        await CatchUpAsync();
        catchUp.Stop();
        await host.StopAsync();
        var sum = await tables.Accounts.SumAsync(static row => row.Cents);
        Audit.Expect("sum of the projected balances", load.TotalBalance, sum);
        return measured.WithCatchUp(catchUp.Elapsed);

        async Task CatchUpAsync()
        {
            using var timeout = new CancellationTokenSource(CatchUpTimeout);
            await projection.WaitUntilCurrentAsync(timeout.Token);
        }
    }
}

internal sealed class Balances(DbContextOptions<Balances> options) : DbContext(options)
{
    public DbSet<BalanceRow> Accounts => Set<BalanceRow>();

    public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();
}

internal sealed record AccountFields(long Cents);

internal sealed class BalanceRow : ProjectedRow
{
    public long Cents { get; init; }
}
