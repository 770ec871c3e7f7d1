using System.Reflection;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Checks the formats of the library's own records against the bytes of a release, and against the manual.</summary>
public sealed partial class RecordFormatTests
{
    private static readonly string Page = File.ReadAllText(
        Path.Combine(Repository.Root, "docs/reference/stored-format.md")
    );

    private static readonly ILookup<string, byte[]> Vectors = File.ReadLines(
            Path.Combine(Repository.Root, "tests/vectors/records.txt")
        )
        .Skip(1)
        .Select(static line => line.Split(' '))
        .ToLookup(static line => line[0], static line => Convert.FromBase64String(line[1]));

    /// <summary>Each format of a record, by the name of its type.</summary>
    private static readonly Dictionary<string, object> All = typeof(ApiFormats)
        .Assembly.GetTypes()
        .Where(static type =>
            !type.IsInterface && type.GetInterface(typeof(IStoredRecord<>).Name)?.GenericTypeArguments[0] == type
        )
        .Select(static type => Invoke(nameof(FormatOf), type))
        .Concat([
            Payload.Format,
            ApiFormats.ClientInfo,
            ApiFormats.Grant,
            ApiFormats.FailedWorkCount,
            ApiFormats.IndexStatus,
        ])
        .ToDictionary(static format => format.GetType().GenericTypeArguments[0].Name);

    [Fact]
    public void Each_record_reads_and_writes_the_bytes_of_the_release()
    {
        Assert.Equal(All.Keys.Order(), Vectors.Select(static type => type.Key).Order());
        Assert.All(Vectors, static type => Assert.All(type, bytes => Assert.Equal(bytes, Rewrite(type.Key, bytes))));
    }

    [Fact]
    public void The_members_of_a_map_may_have_any_order()
    {
        var random = new Random(1);
        Assert.All(Vectors["ScheduledWork"].Concat(Vectors["FailedWork"]), bytes =>
        {
            var json = JsonNode.Parse(StoredForm.ToJson(bytes))!;
            var shuffled = StoredForm.FromJson(Encoding.UTF8.GetBytes(Shuffle(json)!.ToJsonString()));
            Assert.Equal(bytes, Rewrite(json["work"] is null ? "ScheduledWork" : "FailedWork", shuffled));
        });

        JsonNode? Shuffle(JsonNode? node) =>
            node is JsonObject map
                ? new JsonObject(
                    map.OrderBy(_ => random.Next())
                        .Select(member => KeyValuePair.Create(member.Key, Shuffle(member.Value)))
                )
                : node?.DeepClone();
    }

    /// <summary>An import stores some lines as people or earlier releases have written them.</summary>
    [Theory]
    [InlineData("ClassPeriod", """{"period":1,"grain":"A"}""", """{"grain":"A","period":1,"days":null}""")]
    [InlineData("MigrationCursor", """{"source":"a"}""", """{"source":"a","index":0,"key":""}""")]
    [InlineData("HistoryHeader", "[1,-0,3,4,[5],6]", "[1,0,3,4]")]
    [InlineData("StoredOwners", "[[],null,null,null,null,null]", "[[],null]")]
    [InlineData("StoredOwners", "[[],null,null,null,7]", "[[],null,null,null,7]")]
    [InlineData("StoredChange", """["a",1,null,null,null]""", """["a","Removed",null,null,null]""")]
    [InlineData("StoredChange", """["a","9",null,null,null]""", """["a","9",null,null,null]""")]
    [InlineData(
        "StoredEntry",
        """[1,"c",2,3,"m","Call",null,null,"Abridged, Deleted",[],[],null,null]""",
        """[1,"c",2,3,"m","Call",null,null,"Deleted, Abridged",[],[],null,null,null]"""
    )]
    public void Other_spellings_are_read(string type, string json, string rewritten) =>
        Assert.Equal(
            rewritten,
            Encoding.UTF8.GetString(StoredForm.ToJson(Rewrite(type, StoredForm.FromJson(Encoding.UTF8.GetBytes(json)))))
        );

    [Theory]
    [InlineData("ClassPeriod", """{"grain":"A"}""", "$ lacks the member 'period'")]
    [InlineData("ClassPeriod", """{"grain":"A","period":1,"day":2}""", "$ has the unknown or repeated member 'day'")]
    [InlineData(
        "ClassPeriod",
        """{"grain":"A","grain":"B","period":1}""",
        "$ has the unknown or repeated member 'grain'"
    )]
    [InlineData("ClassPeriod", """{"grain":"A","period":null}""", "$.period is null")]
    [InlineData("ClassPeriod", """{"grain":"A","period":1.5}""", "$.period is not a valid")]
    [InlineData("ClassPeriod", """{"grain":"A","period":2147483648}""", "$.period is not a valid Int32")]
    [InlineData("HistoryHeader", "[1,2,3]", "$ must have the array [last, erased, expired, period]")]
    [InlineData("HistoryHeader", "[1,2,3,4,5,6,7]", "$ must have the array [last, erased, expired, period]")]
    [InlineData("StoredChange", """["a","Gone",null,null,null]""", "$.kind must be one of: Set, Removed, Cleared")]
    [InlineData("Hold", """{"$type":"other","cause":"","place":0,"attempts":0}""", "$ has an unknown $type")]
    public void Another_form_is_refused_with_its_place(string type, string json, string problem) =>
        Assert.Contains(
            problem,
            Assert
                .Throws<OperationRejectedException>(() =>
                    Rewrite(type, StoredForm.FromJson(Encoding.UTF8.GetBytes(json)))
                )
                .Message,
            StringComparison.Ordinal
        );

    [Fact]
    public void Damaged_bytes_are_refused_or_read_as_a_record_that_can_be_stored()
    {
        var random = new Random(1);
        var refused = 0;
        foreach (var (type, bytes) in Vectors.SelectMany(static type => type.Select(bytes => (type.Key, bytes))))
        {
            Assert.Throws<OperationRejectedException>(() => Rewrite(type, bytes[..^1]));
            Assert.Throws<OperationRejectedException>(() => Rewrite(type, [.. bytes, 0]));
            for (var round = 0; round < 10; round++)
            {
                var damaged = bytes.ToArray();
                damaged[random.Next(damaged.Length)] = (byte)random.Next();
                var failure = Record.Exception(() => Rewrite(type, damaged));
                Assert.True(
                    failure is null or OperationRejectedException,
                    $"{type} {Convert.ToHexString(damaged)}: {failure}"
                );
                refused += failure is null ? 0 : 1;
            }
        }

        Assert.InRange(refused, 500, int.MaxValue);
    }

    [Fact]
    public void A_text_that_is_not_Unicode_is_refused() =>
        Assert.Contains(
            "$.cause is not valid Unicode",
            Assert.Throws<OperationRejectedException>(() => Hold.Format.Encode(new Hold("\ud800", 0, 0))).Message,
            StringComparison.Ordinal
        );

    /// <summary>Adding or moving a value of one of these enums must not change what a stored name means.</summary>
    [Fact]
    public void The_stored_names_of_enums_are_those_of_their_values()
    {
        AssertNames(ApiFormats.Cause);
        AssertNames(ApiFormats.Notes);
        AssertNames(ApiFormats.ChangeKind);
        AssertNames(ApiFormats.IndexState);
        AssertNames(StoredAnswer.StatusFormat);
        Assert.Equal(
            Enum.GetValues<OutboxStatus>().Select(static status => $"{status}"),
            Enum.GetValues<OutboxStatus>().Select(static status => $"{(AnswerStatus)status}")
        );

        static void AssertNames<T>(RecordFormat<T> format)
            where T : struct, Enum =>
            Assert.All(Enum.GetValues<T>(), value =>
                Assert.Equal($"{value}", Formats.Text.Decode(format.Encode(value)))
            );
    }

    [Fact]
    public void The_members_of_built_in_records_match_the_specification()
    {
        const string OfAllWork = "grain key name due origin postponements waitingSince hold";
        string[] types =
        [
            "ScheduledWork",
            "FailedWork",
            "FailedCall",
            "StreamGap",
            "FailedWorkCount",
            "OutboxRequest",
            "ObserverCall",
            "Subscription",
            "ClientInfo",
        ];
        var records = types
            .SelectMany(static type => Vectors[type])
            .SelectMany(static bytes => MembersIn(JsonNode.Parse(StoredForm.ToJson(bytes))));

        Assert.Contains($"`{OfAllWork}`", Page, StringComparison.Ordinal);
        Assert.All(records.Distinct(), static members =>
            Assert.Contains(
                $"`{members.Replace($"{OfAllWork} ", "", StringComparison.Ordinal)}`",
                Page,
                StringComparison.Ordinal
            )
        );

        // The payloads of the vectors have the one member x.
        static IEnumerable<string> MembersIn(JsonNode? node) =>
            node switch
            {
                JsonObject map when !map.ContainsKey("x") => map.SelectMany(static member => MembersIn(member.Value))
                    .Append(string.Join(' ', map.Select(static member => member.Key).Except([Formats.Discriminator]))),
                JsonArray list => list.SelectMany(MembersIn),
                _ => [],
            };
    }

    /// <summary>The bytes of an array have no names, so this reads them in the source.</summary>
    [Fact]
    public void The_elements_of_built_in_arrays_match_the_specification()
    {
        var shapes = (
            from file in Repository.FilesBelow(Path.Combine(Repository.Root, "src", "OrleansPbft.GrainStore"), "*.cs")
            from array in ArrayFormat().Matches(File.ReadAllText(file))
            select $"`[{string.Join(", ", MemberName().Matches(array.Value).Select(static name => name.Groups[1].Value))}]`"
        ).ToList();

        Assert.Contains("`[sequence, operation, index]`", shapes);
        Assert.All(shapes, static shape => Assert.Contains(shape, Page, StringComparison.Ordinal));
    }

    private static byte[] Rewrite(string type, byte[] bytes) =>
        (byte[])Invoke(nameof(RewriteWith), All[type].GetType().GenericTypeArguments[0], All[type], bytes);

    private static object Invoke(string method, Type record, params object[] arguments) =>
        typeof(RecordFormatTests)
            .GetMethod(method, BindingFlags.NonPublic | BindingFlags.Static)!
            .MakeGenericMethod(record)
            .Invoke(null, BindingFlags.DoNotWrapExceptions, binder: null, arguments, culture: null)!;

    private static RecordFormat<T> FormatOf<T>()
        where T : IStoredRecord<T> => Formats.Of<T>();

    private static byte[] RewriteWith<T>(RecordFormat<T> format, byte[] bytes) => format.Encode(format.Decode(bytes));

    [GeneratedRegex(@"IArrayRecord<\w\w+>\s*\{[^;]*;|Of<\w+>\([^;]*isMap: false")]
    private static partial Regex ArrayFormat();

    [GeneratedRegex("\"(\\w+)\"u8")]
    private static partial Regex MemberName();
}
