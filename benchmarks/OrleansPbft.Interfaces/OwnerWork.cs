using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;
using static OrleansPbft.Interfaces.Work;

namespace OrleansPbft.Interfaces;

/// <summary>The projections of two owners and of an auditor: their fills, and their reading of the feed.</summary>
internal static class OwnerWork
{
    private const int Shops = 5000;
    private const int Few = 10;

    public static IEnumerable<Work> List(Rig rig)
    {
        (string Name, string Title, int Count)[] readers =
        [
            ("few", $"the owner of {Few}", Few),
            ("many", $"the owner of {Shops - Few:N0}", Shops - Few),
            (Shop.Auditor, "an auditor", Shops),
        ];
        Dictionary<string, PbftClient> clients = [];
        var data = new Lazy<Task>(async () =>
        {
            await TransferAllAsync();
            foreach (var (name, _, count) in readers)
            {
                clients[name] = await rig.EnrollAsync(name, name is Shop.Auditor ? [name] : []);
                await ProjectAsync(name, name, count, transfers: 1);
            }

            SqliteConnection.ClearAllPools(); // closing the files empties their write-ahead logs
            await TransferAllAsync();
        });
        foreach (var (name, title, count) in readers)
        {
            yield return new($"fill from {Shops:N0} shops, for {title}", 1)
            {
                Data = data,
                ReadsEverything = true,
                Net = () => ProjectAsync(name, rig.NewName(), count, transfers: 2),
            };
            yield return new($"feed of {Shops:N0} changed shops, for {title}", 1)
            {
                Data = data,
                ReadsEverything = true,
                Net = () =>
                {
                    var copy = rig.NewName();
                    File.Copy(Path.Combine(rig.Folder, name), Path.Combine(rig.Folder, copy));
                    return ProjectAsync(name, copy, count, transfers: 2);
                },
            };
        }

        Task TransferAllAsync() =>
            RepeatAsync(Shops, 256, i =>
                rig.Client.GetGrain<IShop>($"{i}").Transfer($"{(i % (Shops / Few) == 0 ? "few" : "many")}@{Rig.Domain}")
            );

        async Task ProjectAsync(string name, string file, int count, int transfers) =>
            Expect(
                count,
                await ToolWork.ProjectAsync<Books>(
                    clients[name],
                    Path.Combine(rig.Folder, file),
                    static projection =>
                        projection
                            .From<IShop>()
                            .MapFields(
                                static (string _, ShopFields shop) => new ShopRow { Transfers = shop.Transfers }
                            ),
                    books => books.Shops.CountAsync(shop => shop.Transfers == transfers)
                )
            );
    }

    internal sealed record ShopFields(int Transfers);

    internal sealed class Books(DbContextOptions<Books> options) : DbContext(options)
    {
        public DbSet<ShopRow> Shops => Set<ShopRow>();

        public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();
    }

    internal sealed class ShopRow : ProjectedRow
    {
        public required int Transfers { get; init; }
    }
}
