using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Data comes from Orleans as docs/guides/import.md says, and lines that lack some of it are refused.</summary>
public sealed class ImportGuideTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_recipe_keeps_private_fields_bytes_and_collections()
    {
        string[] keys = [.. Enumerable.Range(0, 101).Select(static number => $"{number}")];
        var imported = new ReplicatedGrainTester(typeof(Passbook));

        await RunRecipeAsync(new(typeof(OldPassbook)), keys, _file);
        imported.Import(ImportTests.Export(ImportTests.ImportFile(_file, [typeof(Passbook)])));

        foreach (var key in keys)
            Assert.Equal(
                $"{key} has 5000, frozen True, FBFF, booked 5000",
                await imported.GetGrain<IPassbook>(key).Show()
            );
        Assert.Contains("""{"$base64":"+/8="}""", imported.Export());
    }

    [Fact]
    public void Missing_members_are_named_and_refused_unless_defaults_are_allowed()
    {
        File.WriteAllText(
            _file,
            """
            {"service":"ReplicatedGrains/5","key":"Passbook/a","json":{"state":{"owner":"a","cents":1,"seal":""}}}
            {"service":"ReplicatedGrains/5","key":"Passbook/b","json":{"$fields":{},"state":{"owner":"b","seal":""}}}
            """
        );
        string[] missing =
        [
            "Passbook.loads is missing 2 times, first in Passbook/a.",
            "PassbookState.cents is missing 1 time, first in Passbook/b.",
            "PassbookState.frozen is missing 2 times, first in Passbook/a.",
        ];

        var refusal = Assert.Throws<InvalidDataException>(() => ImportTests.ImportFile(_file, [typeof(Passbook)]));
        var (_, report) = ImportTests.CreateImport([typeof(Passbook)]).Run(_file, allowsDefaults: true);

        Assert.Contains("--allow-defaults", refusal.Message);
        Assert.Equal(missing, refusal.Message.Split('\n')[1..]);
        Assert.Equal(missing.Select(static member => $"{member} It gets its default."), report[1..]);
    }

    /// <param name="orleans">Stands in for the client of the old cluster.</param>
    private static async Task RunRecipeAsync(ReplicatedGrainTester orleans, string[] keys, string path)
    {
        await using (var lines = File.CreateText(path))
        {
            foreach (var some in keys.Chunk(100))
            {
                var grains = new ReplicatedGrainTester(typeof(Passbook)); // it keeps all in memory
                foreach (var key in some)
                    await grains.GetGrain<IPassbook>(key).Load(await orleans.GetGrain<IOldPassbook>(key).GetState());
                await lines.WriteAsync(grains.Export());
            }
        }
    }

    public interface IOldPassbook : IReplicatedGrain, IGrainWithStringKey
    {
        Task<PassbookState> GetState();
    }

    public interface IPassbook : IReplicatedGrain, IGrainWithStringKey
    {
        Task Load(PassbookState old);

        Task<string> Show();
    }

    public sealed class PassbookState
    {
        [Id(0)]
        internal long Cents;

        [Id(1)]
        private bool _frozen;

        [Id(2)]
        public string Owner { get; set; } = "";

        [Id(3)]
        public byte[] Seal { get; set; } = [];

        public static PassbookState Frozen(string owner) =>
            new()
            {
                Cents = 5000,
                _frozen = true,
                Owner = owner,
                Seal = [0xFB, 0xFF],
            };

        public override string ToString() => $"{Owner} has {Cents}, frozen {_frozen}, {Convert.ToHexString(Seal)}";
    }

    public sealed class OldPassbook : ReplicatedGrain, IOldPassbook
    {
        public Task<PassbookState> GetState() => Task.FromResult(PassbookState.Frozen(Key));
    }

    public sealed class Passbook([FromKeyedServices("bookings")] IDurableList<long> bookings)
        : ReplicatedGrain<PassbookState>,
            IPassbook
    {
        private int _loads;

        public Task Load(PassbookState old)
        {
            State = old;
            bookings.Add(old.Cents);
            return Task.FromResult(++_loads);
        }

        public Task<string> Show() => Task.FromResult($"{State}, booked {bookings.Single()}");
    }
}
