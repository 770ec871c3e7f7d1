using System.Text;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Unions and closed hierarchies are values. OrleansRouteTests and GeneratedClientTests have the routes of a silo.</summary>
public sealed partial class UnionTests : IDisposable
{
    private static readonly Codecs Codecs = Codecs.For(typeof(UnionTests).Assembly);

    private readonly string _file = Path.GetTempFileName();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private ReplicatedGrainTester Tester => field ??= new(typeof(Shelter), typeof(Vet), typeof(PetDiary));

    private IShelter Grain => Tester.GetGrain<IShelter>("a");

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData(typeof(Pet), "null")]
    [InlineData(typeof(Pet), """{"$type":"Cat","cat":{"name":"Tom"}}""")]
    [InlineData(typeof(Pet), """{"$type":"Int32","int32":0}""")]
    [InlineData(typeof(Option<Fish>), """{"$type":"Fish","fish":{}}""")]
    [InlineData(typeof(Option<int?>), """{"$type":"Some","some":{"value":null}}""")]
    [InlineData(typeof(Tree), """{"$type":"ArrayOfTree","arrayOfTree":[null,{"$type":"Int64","int64":1}]}""")]
    [InlineData(typeof(Tree), """{"$type":"ArrayOfInt32","arrayOfInt32":[-1]}""")]
    [InlineData(typeof(Tree), """{"$type":"Pet","pet":null}""")]
    [InlineData(typeof(Tree), """{"$type":"OutcomeOfInt32","outcomeOfInt32":{"$type":"Counted","count":1}}""")]
    [InlineData(
        typeof(Tree),
        """{"$type":"IReadOnlyDictionaryOfStringAndTree","iReadOnlyDictionaryOfStringAndTree":{"a":null}}"""
    )]
    [InlineData(typeof(List<Visitor>), """[{"$type":"Fish","fish":{}},{"$type":"Cat","cat":{"name":""}}]""")]
    [InlineData(typeof(Outcome<List<int>>), """{"$type":"Many","values":[1]}""")]
    [InlineData(typeof(Outcome<string>), """{"$type":"Failed","why":"no"}""")]
    [InlineData(typeof(Typed), """{"number":1}""")]
    public void A_value_survives_its_stored_form_and_a_copy(Type type, string json)
    {
        var (codec, reader) = (Codecs.Of(type), new ValueReader(null));

        var sent = reader.ReadAll(codec, Encoding.UTF8.GetBytes(json), "It");
        var stored = ValueWriter.EncodeMeasured(codec, sent, ValueUse.State, "It", owners: null, out var written);
        var loaded = reader.ReadMeasured(codec, stored, ValueUse.State, "It", target: null, out var read);
        Assert.True(ValueCopier.TryCopy(codec, loaded, isSnapshot: false, out var copy));

        Assert.Equal(json, ValueWriter.ToElement(codec, copy, "It").GetRawText());
        Assert.True(codec.MatchesObject(copy, loaded));
        Assert.Equal(written, read);
    }

    [Theory]
    [InlineData(typeof(Outcome<int>), "Counted Failed Passed")]
    [InlineData(typeof(Outcome<string>), "Failed Passed Worded")]
    [InlineData(typeof(Outcome<List<int>>), "Failed Many Passed")]
    [InlineData(typeof(Problem<int>), "Failed")]
    public void A_closed_class_has_the_derived_classes_that_fit_its_type_arguments(Type type, string names) =>
        Assert.Equal(names, string.Join(' ', ((IObjectCodec)Codecs.Of(type)).Derived.Select(static one => one.Name)));

    [Theory]
    [InlineData(typeof(Overlapping), "could not be told apart")]
    [InlineData(typeof(Namesakes), "could not be told apart")]
    [InlineData(typeof(Boxed), "keyword 'union'")]
    [InlineData(typeof(Open<int>), "declare it 'closed'")]
    public void A_type_that_would_change_is_refused_with_a_remedy(Type type, string remedy) =>
        Assert.Contains(remedy, Codecs.Of(type).Problem, StringComparison.Ordinal);

    [Theory]
    [InlineData("Admit", "3", "one of: Cat, Dog, Int32.")]
    [InlineData("Admit", """{"cat":{"name":""}}""", "one of: Cat, Dog, Int32.")]
    [InlineData("Admit", """{"$type":"Fish","fish":{}}""", "one of: Cat, Dog, Int32.")]
    [InlineData("Admit", """{"$type":"Cat"}""", "lacks the member 'cat'")]
    [InlineData("Admit", """{"$type":"Int32","int32":1,"dog":{}}""", "has no member 'dog'")]
    [InlineData("Admit", """{"$type":"Cat","cat":null}""", "has null as its 'cat'")]
    [InlineData("Admit", """{"cat":{"name":null},"$type":"Cat"}""", "pet.cat.name is null")]
    [InlineData("Admit", "null", "pet is null")]
    [InlineData("Adopt", """{"pet":null}""", "value.pet is null")]
    [InlineData("Optional", "null", null)]
    [InlineData("Loose", "null", null)]
    [InlineData("Loose", """{"$type":"Some","some":{"value":null}}""", null)]
    [InlineData("Strict", "null", "value is null")]
    [InlineData("Strict", """{"$type":"Some","some":{"value":null}}""", "value.some.value is null")]
    [InlineData("Echo", """{"$type":"Passed","value":""}""", null)]
    [InlineData("Echo", """{"$type":"Passed","value":null}""", "value.value is null")]
    public void A_client_sends_one_case_and_null_only_where_it_is_declared(string method, string json, string? refusal)
    {
        var call = new GrainCall("Shelter", "a", method, [JsonElement.Parse(json)]);

        if (refusal is null)
            Assert.Equal(json, Tester.Run(call, isReadOnly: false).GetRawText());
        else
            Assert.Contains(
                refusal,
                Record.Exception(() => Tester.Run(call, isReadOnly: false))?.Message,
                StringComparison.Ordinal
            );
    }

    [Fact]
    public void A_null_union_is_not_mistaken_for_a_missing_one() =>
        Assert.Throws<OperationRejectedException>(static () =>
            new ValueReader(null).Copy(Codecs.Of<Pet?>(), default(Pet), "It")
        );

    [Fact]
    public async Task Fields_and_collections_keep_their_cases_through_changes_in_place_and_an_import()
    {
        Assert.Equal("none of ", await Grain.Describe());
        await Grain.Admit(new Cat("Tom"));
        await Grain.Admit(7);
        await Grain.Admit(new Dog());
        await Grain.Feed();
        await Assert.ThrowsAsync<PbftOperationException>(Grain.FeedWhileReading);

        var next = new ReplicatedGrainTester(typeof(Shelter), typeof(Vet));
        next.Import(Tester.Export());

        Assert.Equal("dog 1 of Tom, 7, dog 0", await next.GetGrain<IShelter>("a").Describe());
    }

    [Fact]
    public async Task Other_grains_get_copies_in_calls_results_and_streams()
    {
        Assert.Equal("5", await Grain.Relay(new Dog { Meals = 5 }));
        Tester.RunScheduledWork();

        Assert.Equal("call dog 5;item dog 5;", await Tester.GetGrain<IVet>("a").Seen());
    }

    [Fact]
    public async Task An_event_is_read_as_its_case_or_as_any_union_with_that_case()
    {
        await Grain.Admit(new Cat("Tom"));
        await Grain.Admit(7);

        var events = await Tester.WatchAsync<IShelter>(cancellationToken: Cancelled).Take(2).ToArrayAsync(Cancelled);

        Assert.Equal(["Cat", "Pet"], events.Select(static one => one.Name));
        Assert.Equal(["Tom", "7"], events.Select(static one => one.TryGet<Pet>(out var pet) ? Show(pet) : null));
        Assert.True(events[0].TryGet<Cat>(out _) && events[0].TryGet<Visitor>(out _) && events[0].TryGet<Tree>(out _));
        Assert.False(events[0].TryGet<NoCats>(out _));
        Assert.Equal([typeof(Cat), typeof(Dog), typeof(Pet)], PublishedTypes.Of(new(typeof(Shelter))));
    }

    [Fact]
    public async Task A_journal_keeps_the_cases_of_the_union_that_its_state_applies() =>
        Assert.Equal("Tom fish: Cat Fish", await Tester.GetGrain<IPetDiary>("a").Write());

    [Fact]
    public async Task A_history_names_the_case_and_hides_what_that_case_retires()
    {
        var old = await FillAsync();
        Assert.Equal("""{"$type":"Cat","cat":{"name":"Tom"}}""", await ChangeAsync(old));

        var next = new ReplicatedGrainTester(typeof(Keeper<AnonymousPet>));
        next.Import(old.Export(), "*");

        Assert.Equal("""{"$type":"Cat","cat":{}}""", await ChangeAsync(next));

        static async Task<string> ChangeAsync(ReplicatedGrainTester tester) =>
            $"{(await tester.GetHistoryAsync<IKeeper>("a", new() { OldestFirst = true }, Cancelled)).Entries[0].Changes![0].Value}";
    }

    [Fact]
    public async Task A_schema_lists_the_cases()
    {
        (await FillAsync()).CheckSchema(_file);

        Assert.Contains(
            """
              class Pet base=union
                derived Cat type=Pet.Cat
                derived Dog type=Pet.Dog
                derived Int32 type=Pet.Int32
              class Pet.Cat base=ValueType
                member cat type=Cat
            """.ReplaceLineEndings("\n"),
            await File.ReadAllTextAsync(_file, Cancelled),
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData(typeof(Pet), typeof(Animal), null)]
    [InlineData(typeof(Pet), typeof(Pet?), null)]
    [InlineData(typeof(Outcome<int>), typeof(Outcome<long>), null)]
    [InlineData(typeof(Pet), typeof(NoCats), "value(Cat) is gone")]
    [InlineData(typeof(Pet), typeof(Option<Pet>), "was declared as Pet")]
    [InlineData(typeof(Cat), typeof(Pet), "has changed from Cat to Pet")]
    [InlineData(typeof(Pet), typeof(Fish), "has changed from Pet to Fish")]
    [InlineData(typeof(Spot), typeof(SwappedSpot), "another position of its tuple")]
    [InlineData(typeof(Outcome<int>), typeof(Outcome<Guid>), "has changed from int32 to guid")]
    public void An_upgrade_may_add_reorder_and_rename_cases_but_gives_no_value_another_meaning(
        Type old,
        Type next,
        string? refusal
    )
    {
        new ReplicatedGrainTester(typeof(Keeper<>).MakeGenericType(old)).CheckSchema(_file);

        var failure = Record.Exception(() =>
            new ReplicatedGrainTester(typeof(Keeper<>).MakeGenericType(next)).CheckSchema(_file)
        );

        if (refusal is null)
            Assert.Null(failure);
        else
            Assert.Contains(refusal, failure?.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Stored_values_keep_a_case_from_being_removed()
    {
        var lines = (await FillAsync()).Export();

        new ReplicatedGrainTester(typeof(Keeper<Animal>)).Import(lines);

        Assert.Contains(
            "Dog, Int32",
            Record.Exception(() => new ReplicatedGrainTester(typeof(Keeper<NoCats>)).Import(lines, "*"))?.Message,
            StringComparison.Ordinal
        );
    }

    private static string Show(Pet pet) =>
        pet switch
        {
            Cat cat => cat.Name,
            Dog dog => $"dog {dog.Meals}",
            int number => $"{number}",
            null => "none",
        };

    private static async Task<ReplicatedGrainTester> FillAsync()
    {
        var tester = new ReplicatedGrainTester(typeof(Keeper<Pet>));
        await tester.GetGrain<IKeeper>("a").Fill();
        return tester;
    }
}
