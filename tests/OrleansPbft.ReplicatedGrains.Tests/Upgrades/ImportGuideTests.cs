using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Data comes from Orleans as docs/guides/import.md says, and lines that lack some of it are refused.</summary>
public sealed class ImportGuideTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public void Dispose() => File.Delete(_file);

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(110)] // two chunks
    [InlineData(1000, Traits = ["Category", "Nightly"])]
    public async Task The_recipe_makes_production_data(int grains)
    {
        string[] keys = [.. Enumerable.Range(0, grains).Select(static number => $"{number}")];
        var imported = new ReplicatedGrainTester(typeof(Passbook));
        var began = DateTimeOffset.UtcNow.AddTicks(-TimeSpan.TicksPerMicrosecond); // grains see whole microseconds

        await RunRecipeAsync(new(typeof(OldPassbook)), keys, _file);
        var ended = imported.Time = DateTimeOffset.UtcNow;
        imported.Import(ImportTests.Export(ImportTests.ImportFile(_file, [typeof(Passbook)])));

        HashSet<Guid> ids = [];
        imported.SignInAs("clerk");
        imported.RunScheduledWork();
        foreach (var key in keys)
        {
            var passbook = imported.GetGrain<IPassbook>(key);
            var (id, opened, reviews) = await passbook.GetRecord();
            var entry = Assert.Single((await imported.GetHistoryAsync<IPassbook>(key, null, Cancelled)).Entries);
            Assert.Equal($"{key} has 5000, frozen True, FBFF, booked 5000", await passbook.Show());
            Assert.True(ids.Add(id), $"{key} repeats the id {id}.");
            Assert.InRange(opened, began, ended);
            Assert.Equal((nameof(IPassbook.Load), opened, 0), (entry.Method, entry.Time, reviews));
        }

        Assert.Contains("""{"$base64":"+/8="}""", imported.Export());
        imported.Time += Passbook.ReviewAfter;
        imported.RunScheduledWork();
        foreach (var key in keys)
            Assert.Equal(1, (await imported.GetGrain<IPassbook>(key).GetRecord()).Reviews);
    }

    [Fact]
    public async Task Only_a_tester_for_an_import_makes_other_ids_each_time()
    {
        Assert.Equal(await NewIdAsync(isForImport: false), await NewIdAsync(isForImport: false));
        Assert.NotEqual(await NewIdAsync(isForImport: true), await NewIdAsync(isForImport: true));

        static async Task<Guid> NewIdAsync(bool isForImport) =>
            (await (await LoadAsync("a", isForImport)).GetGrain<IPassbook>("a").GetRecord()).Id;
    }

    [Fact]
    public async Task A_tester_that_has_made_up_data_is_not_for_an_import()
    {
        var grains = await LoadAsync("a");

        File.WriteAllText(_file, grains.Export());

        var refusal = Assert.Throws<InvalidDataException>(() =>
            ImportTests.CreateImport([typeof(Passbook)]).Run(_file)
        );

        Assert.Contains("with made-up times and ids. Call its UseForImport()", refusal.Message);
        Assert.Contains("UseForImport before", Assert.Throws<InvalidOperationException>(grains.UseForImport).Message);
    }

    [Fact]
    public async Task A_tester_for_an_import_exports_no_name_that_it_has_made_up()
    {
        var grains = new ReplicatedGrainTester(typeof(Passbook));
        grains.UseForImport();
        grains.SignInAs("loader@bank", "admin");
        await grains.GetGrain<IPassbook>("a").Load(new());
        File.WriteAllText(_file, grains.Export());

        Assert.Contains("with 1 grain", ImportTests.CreateImport([typeof(Passbook)]).Run(_file).Report[0]);
        Assert.DoesNotMatch("admin|~client|~names", grains.Export());
    }

    [Fact]
    public void A_line_from_a_read_of_a_state_is_named_as_such()
    {
        File.WriteAllText(_file, """{"service":"ReplicatedGrains/5","key":"Passbook/a","json":{"$waiting":{}}}""");

        var refusal = Assert.Throws<InvalidDataException>(() => ImportTests.ImportFile(_file, [typeof(Passbook)]));

        Assert.Contains("'$waiting' is not stored data", refusal.Message);
    }

    [Fact]
    public async Task Joined_exports_may_repeat_equal_lines_but_no_grain()
    {
        var (first, second) = ((await LoadAsync("a", true)).Export(), (await LoadAsync("b", true)).Export());
        var periods = second.Split('\n').Single(static line => line.Contains("~owner-classes"));
        Assert.Contains("~history-classes", second);

        Assert.Contains("with 2 grains", Import(first + second));
        Assert.Contains(
            "same key, Passbook/a.",
            Assert.Throws<InvalidDataException>(() => Import(first + first)).Message
        );
        Assert.Contains(
            "same key, ~owner-classes.",
            Assert.Throws<InvalidDataException>(() => Import(first + periods.Replace("Passbook", "Other"))).Message
        );

        string Import(string lines)
        {
            File.WriteAllText(_file, lines);
            return ImportTests.CreateImport([typeof(Passbook)]).Run(_file).Report[0];
        }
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
            "Passbook.id is missing 2 times, first in Passbook/a.",
            "Passbook.opened is missing 2 times, first in Passbook/a.",
            "Passbook.reviews is missing 2 times, first in Passbook/a.",
            "PassbookState.cents is missing 1 time, first in Passbook/b.",
            "PassbookState.frozen is missing 2 times, first in Passbook/a.",
        ];

        var refusal = Assert.Throws<InvalidDataException>(() => ImportTests.ImportFile(_file, [typeof(Passbook)]));
        var (_, report) = ImportTests.CreateImport([typeof(Passbook)]).Run(_file, allowsDefaults: true);

        Assert.Contains("--allow-defaults", refusal.Message);
        Assert.Equal(missing, refusal.Message.Split('\n')[1..]);
        Assert.Equal(missing.Select(static member => $"{member} It is set to its default."), report[3..]);
        Assert.StartsWith("The replicas compute the owners of 2 grains of Passbook", report[2]);
        Assert.StartsWith("No grain of Passbook has a reminder", report[1]);
    }

    private static async Task<ReplicatedGrainTester> LoadAsync(string key, bool isForImport = false)
    {
        var grains = new ReplicatedGrainTester(typeof(Passbook));
        if (isForImport)
            grains.UseForImport();
        await grains.GetGrain<IPassbook>(key).Load(new());
        return grains;
    }

    /// <param name="orleans">Stands in for the client of the old cluster.</param>
    private static async Task RunRecipeAsync(ReplicatedGrainTester orleans, string[] keys, string path)
    {
        await using (var lines = File.CreateText(path))
        {
            foreach (var some in keys.Chunk(100))
            {
                var grains = new ReplicatedGrainTester(typeof(Passbook)); // it keeps all in memory
                grains.UseForImport();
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

        Task<(Guid Id, DateTimeOffset Opened, int Reviews)> GetRecord();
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

    [KeepHistory]
    [AllowRead(GrainData.History, OwnerOnly = true)]
    public sealed class Passbook([FromKeyedServices("bookings")] IReplicatedList<long> bookings)
        : ReplicatedGrain<PassbookState>,
            IPassbook,
            IRemindable
    {
        [Id(0)]
        private readonly Guid _id = Guid.NewGuid();
        private DateTimeOffset _opened;
        private int _reviews;

        public static TimeSpan ReviewAfter => TimeSpan.FromDays(30);

        protected override IEnumerable<string> Owners => ["clerk"];

        public Task Load(PassbookState old)
        {
            (State, _opened) = (old, DateTimeOffset.UtcNow);
            bookings.Add(old.Cents);
            if (Key.Length > 2) // the first chunk stores no event, so its schema differs
                Publish(old);
            return RegisterOrUpdateReminder("review", ReviewAfter, Timeout.InfiniteTimeSpan);
        }

        public Task ReceiveReminder(string reminderName, TickStatus status) => Task.FromResult(++_reviews);

        public Task<(Guid Id, DateTimeOffset Opened, int Reviews)> GetRecord() =>
            Task.FromResult((_id, _opened, _reviews));

        public Task<string> Show() => Task.FromResult($"{State}, booked {bookings.Single()}");
    }
}
