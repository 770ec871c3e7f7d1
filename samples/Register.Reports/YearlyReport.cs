using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using OrleansPbft;

namespace Register.Reports;

/// <summary>Says what has moved in a year, and who held what when it ended.</summary>
internal static class YearlyReport
{
    /// <returns>The exit code, which is 1 if the cluster refuses the key, or the tables are another cluster's or lack rows.</returns>
    public static async Task<int> PrintAsync(int year, string folder, string key)
    {
        var builder = Host.CreateApplicationBuilder();
        builder.Logging.SetMinimumLevel(LogLevel.Warning);
        builder.Services.AddPbftClient(client => (client.Folder, client.KeyFile) = (folder, key));
        builder.Services.AddPbftProjection<Yearbook>(Yearbook.Map);
        using var host = builder.Build();
        await host.StartAsync();
        var stopping = host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        long refused;
        try
        {
            refused = await host.Services.GetRequiredService<Projection<Yearbook>>().WaitUntilCurrentAsync(stopping);
        }
        catch (Exception failure)
            when (failure is UnauthorizedAccessException or PbftException or InvalidOperationException)
        {
            await Console.Error.WriteLineAsync(failure.Message);
            return 1;
        }
        finally
        {
            await host.StopAsync();
        }

        if (refused > 0)
        {
            await Console.Error.WriteLineAsync($"{refused} rows are missing. The table RefusedRow has the reasons.");
            return 1;
        }

        await using var book = await host
            .Services.GetRequiredService<IDbContextFactory<Yearbook>>()
            .CreateDbContextAsync();
        await PrintAsync(book, new DateTime(year, 1, 1, 0, 0, 0, DateTimeKind.Utc));
        return 0;
    }

    private static async Task PrintAsync(Yearbook book, DateTime start)
    {
        var end = start.AddYears(1);
        var unknown = book.Holders.Where(row => row.Status == VersionRow.Unknown && row.ValidFrom < row.ValidUntil);
        var complete = await unknown.MaxAsync(row => (DateTime?)row.ValidUntil);
        Console.WriteLine($"Complete from {complete?.ToString("u") ?? "the beginning"}, as of {DateTime.UtcNow:u}");
        Console.WriteLine("Moved:");
        var transfers = book.Transfers.Where(row => start <= row.Time && row.Time < end).OrderBy(row => row.Time);
        await foreach (var row in transfers.AsAsyncEnumerable())
            Console.WriteLine(
                $"  {row.Time:u}  {row.GrainKey} to {row.Recipient}, by {row.Caller}, id {row.CallId ?? "-"}"
            );

        Console.WriteLine("Held at the end of the year:");
        var holders = book
            .Holders.Where(row => row.ValidFrom < end && end <= row.ValidUntil)
            .OrderBy(row => row.GrainKey);
        await foreach (var row in holders.AsAsyncEnumerable())
            Console.WriteLine($"  {row.GrainKey}  {(row.Status == VersionRow.Known ? row.Value : row.Status)}");
    }
}
