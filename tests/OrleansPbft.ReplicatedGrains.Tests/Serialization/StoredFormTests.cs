using System.Buffers;
using System.Text;
using System.Text.Json.Serialization;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The bytes that docs/reference/stored-format.md specifies. Other bytes would be a new format.</summary>
public sealed class StoredFormTests
{
    private static readonly Codecs Codecs = Codecs.For(typeof(StoredFormTests).Assembly);
    private static readonly ValueReader Reader = new(References: null);

    [Theory]
    [InlineData("[null,false,true]", "93C0C2C3")]
    [InlineData("[127,128,-32,-33,65536]", "957FCC80E0D0DFCE00010000")]
    [InlineData("18446744073709551615", "CFFFFFFFFFFFFFFFFF")]
    [InlineData("-9223372036854775808", "D38000000000000000")]
    [InlineData("[-0,9.95,12.50]", "93D5012D30D601392E3935C7050131322E3530")]
    [InlineData("""{"b":{},"a":"\u00E9"}""", "82A16280A161A2C3A9")]
    public void Each_value_of_json_has_one_encoding(string json, string hex)
    {
        Assert.Equal(hex, Convert.ToHexString(StoredForm.FromJson(Encoding.UTF8.GetBytes(json))));
        Assert.Equal(json, Encoding.UTF8.GetString(StoredForm.ToJson(Convert.FromHexString(hex))));
    }

    [Fact]
    public void Bytes_are_stored_as_bytes_and_are_Base64_in_json()
    {
        byte[] value = [0xFB, 0xFF];

        Assert.Equal("C402FBFF", Convert.ToHexString(Encode(value)));
        Assert.Equal("\"+/8=\""u8, StoredForm.ToJson(Encode(value)));
        Assert.Equal(value, Decode<byte[]>(StoredForm.FromJson("\"+/8=\""u8)));
    }

    [Fact]
    public void An_export_tells_bytes_from_a_dictionary_that_looks_like_them()
    {
        (byte[], Dictionary<string, string>[]) value = (
            [0xFB],
            [new() { ["$base64"] = "" }, new() { ["$$base64"] = "" }]
        );
        var json = """{"item1":{"$base64":"+w=="},"item2":[{"$$base64":""},{"$$$base64":""}]}"""u8;

        Assert.Equal(json, StoredForm.TryToExport(Encode(value))!);
        Assert.Equal(Encode(value), StoredForm.FromExport(json));
    }

    [Fact]
    public void A_name_for_several_flags_can_gain_a_flag_without_changing_stored_values() =>
        Assert.Equal(NewRights.Read | NewRights.Write, Decode<NewRights>(Encode(OldRights.All)));

    /// <summary>The gap below a power of two is half as wide as the gap above it.</summary>
    [Fact]
    public void Each_power_of_two_is_read_back_exactly()
    {
        var exact = Reader with { IsExact = true };
        for (var value = double.Epsilon; double.IsFinite(value); value *= 2)
        {
            Assert.Equal(value, exact.ReadStored(Codecs.Of<double>(), Encode(value), ValueUse.State, "It"));
            Assert.Equal((float)value, Decode<float>(Encode((float)value)));
        }
    }

    [Fact]
    public void A_state_has_ids_and_a_message_has_names_too()
    {
        var line = new Line { Count = 300, Price = 9.95m };

        Assert.Equal("82A130CD012CA57072696365D601392E3935", Convert.ToHexString(Encode(line)));
        Assert.Equal("""{"#0:count":300,"price":9.95}"""u8, StoredForm.ToJson(Encode(line, ValueUse.Message)));
    }

    [Theory]
    [InlineData("", "is damaged")]
    [InlineData("9000", "is damaged")] // a byte follows the value
    [InlineData("DD7FFFFFFF", "is damaged")] // there are fewer elements than the header says
    [InlineData("DDFFFFFFFF", "is damaged")]
    [InlineData("91DF7FFFFFFF", "is damaged")]
    [InlineData("9181DBFFFFFFFF", "is damaged")]
    [InlineData("9181A130C9FFFFFFFF01", "is damaged")]
    [InlineData("91810000", "is damaged")] // the key is no string
    [InlineData("9181A130D40231", "is damaged")] // the extension is of another type
    [InlineData("9181A130D40178", "is damaged")] // the number is a letter
    [InlineData("9181A130CA00000000", "$[].count is not a valid Int32")]
    [InlineData("9181A1FF00", "$[] is not valid Unicode")]
    [InlineData("9182A13000A13000", "$[] has the member 'count' twice")]
    public void Damaged_bytes_are_refused_with_a_reason(string hex, string reason) =>
        Assert.Contains(
            reason,
            Assert.Throws<OperationRejectedException>(() => Decode<List<Line>>(Convert.FromHexString(hex))).Message
        );

    [Fact]
    public void The_example_in_the_error_about_a_time_or_a_Guid_is_valid()
    {
        Check<Guid>();
        Check<TimeSpan>();
        Check<DateOnly>();
        Check<TimeOnly>();
        Check<DateTime>();
        Check<DateTimeOffset>();

        static void Check<T>()
        {
            var codec = (ScalarCodec<T>)Codecs.Of<T>();
            // The suffix passes for an offset, whose absence has an error of its own.
            var message = Assert.ThrowsAny<Exception>(() => codec.Parse(Reader, "next Monday+01:00")).Message;
            var example = message.Split(' ')[^1].TrimEnd('.');
            Assert.NotEqual(default, codec.Parse(Reader, example));
        }
    }

    [Theory]
    [InlineData("30", 30 * 24 * 60)]
    [InlineData("01:30", 90)]
    public void A_duration_without_its_units_is_refused_as_input_and_stays_readable_if_it_is_stored(
        string text,
        int minutes
    )
    {
        var (codec, json) = (Codecs.Of<TimeSpan>(), Encoding.UTF8.GetBytes($"\"{text}\""));
        var stored = StoredForm.FromJson(json);
        var ofImport = Reader with { Missing = new() };

        Assert.Contains(
            "00:00:20",
            Assert
                .Throws<OperationRejectedException>(() =>
                    Reader.ReadAll(codec, System.Text.Json.JsonElement.Parse(json), "It")
                )
                .Message,
            StringComparison.Ordinal
        );
        Assert.Throws<OperationRejectedException>(() => ofImport.ReadStored(codec, stored, ValueUse.State, "It"));
        Assert.Equal(TimeSpan.FromMinutes(minutes), Reader.ReadStored(codec, stored, ValueUse.State, "It"));
    }

    [Fact]
    public void A_value_that_is_nested_too_deeply_is_neither_written_nor_read()
    {
        var deepest = Enumerable.Range(1, 26).Aggregate(new Link(null), static (inner, _) => new(inner));
        byte[] hostile =
        [
            .. Enumerable.Repeat<byte[]>([0x81, 0xA4, .. "next"u8], 100).SelectMany(static bytes => bytes),
            0xC0,
        ];

        Assert.Equal(deepest, Reader.Copy(Codecs.Of<Link>(), deepest, "It"));
        Assert.Throws<OperationRejectedException>(() => Reader.Copy(Codecs.Of<Link>(), new Link(deepest), "It"));
        Assert.Throws<OperationRejectedException>(() => Decode<Link>(hostile));
        Assert.Null(StoredForm.TryToJson(hostile));
    }

    [Fact]
    public void A_snapshot_tells_apart_values_that_are_equal_but_are_stored_differently()
    {
        AssertDiffer(1.0m, 1.00m);
        AssertDiffer(0.0, -0.0);
        AssertDiffer(DateTime.UnixEpoch, new(DateTime.UnixEpoch.Ticks));
        AssertDiffer(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.ToOffset(TimeSpan.FromHours(1)));
        AssertDiffer(new Uri("http://a/#b"), new("http://a/#c"));
        AssertDiffer<HashSet<int>>([1, 2], [2, 1]);
        AssertDiffer<List<int>>([1], [1, 2]);
        AssertDiffer<byte[]?>([], null);
        AssertDiffer<KeptValueTests.Purse>(new(), new KeptValueTests.BigPurse());

        static void AssertDiffer<T>(T before, T after) =>
            Assert.False(ValueSnapshot.Take(Codecs.Of<T>(), before, "It").Matches(after, "It"));
    }

    [Fact]
    public void A_small_change_of_a_long_list_gives_a_small_delta()
    {
        List<Line> lines = [.. Enumerable.Range(0, 1000).Select(static i => new Line { Count = i, Price = 9.95m + i })];
        var (encoder, delta) = (new ValueDelta(Encode(lines)), new ArrayBufferWriter<byte>());

        lines[127].Count++; // takes another byte
        lines.Insert(500, new());
        encoder.Write(delta, Encode(lines), ..);

        Assert.InRange(delta.WrittenCount, 1, 48);
    }

    [Fact]
    public void A_member_that_would_be_read_as_the_name_of_a_derived_type_is_refused() =>
        Assert.Contains(
            "Give the member another name",
            Assert.Throws<OperationRejectedException>(() => Encode(new Tagged())).Message
        );

    [Fact]
    public void A_number_that_would_be_read_as_a_renamed_enum_value_is_refused() =>
        Assert.Throws<OperationRejectedException>(() => Encode((Grade)1));

    private static byte[] Encode<T>(T value, ValueUse use = ValueUse.State) =>
        ValueWriter.Encode(Codecs.Of<T>(), value, use, "It");

    private static object? Decode<T>(byte[] bytes) => Reader.ReadStored(Codecs.Of<T>(), bytes, ValueUse.State, "It");

    private sealed record Link(Link? Next, int Value = 0);

    [Flags]
    private enum OldRights : sbyte
    {
        Read = 1,
        Write = -128,
        All = Read | Write,
    }

    [Flags]
    private enum NewRights
    {
        Read = 1,
        Write = 2,
        Approve = 4,
        All = Read | Write | Approve,
    }

    private enum Grade
    {
        [JsonStringEnumMemberName("1")]
        Best,
    }

    private record Tagged([property: JsonPropertyName("$type")] string Kind = "plain");

    private sealed record Retagged : Tagged;

    private sealed class Line
    {
        [Id(0)]
        public int Count { get; set; }

        public decimal Price { get; set; }
    }
}
