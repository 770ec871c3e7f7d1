using System.Text;
using System.Text.Json;
using OrleansPbft.Server;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains.Tests.GeneratedClients;

/// <summary>Other programs spell numbers and times in their own ways. The spelling may change, but no value.</summary>
public sealed class JsonSpellingTests
{
    private static readonly JsonSerializerOptions Portable = new() { Converters = { new PortableJsonConverter() } };

    [Theory]
    [InlineData(typeof(long), "9007199254740991", false)]
    [InlineData(typeof(long), "-9007199254740991", false)]
    [InlineData(typeof(long), "9007199254740992", true)]
    [InlineData(typeof(long), "-9007199254740992", true)]
    [InlineData(typeof(UInt128), "1000000000000000000000", true)] // JavaScript would send 1e+21
    [InlineData(typeof(decimal), "12.500000000000000000", false)]
    [InlineData(typeof(decimal), "90071992547409.93", true)]
    [InlineData(typeof(decimal), "0.10000000000000001", true)]
    [InlineData(typeof(double), "0.30000000000000004", false)]
    [InlineData(typeof(double), "1.7976931348623157E+308", false)]
    public void An_answer_quotes_only_the_numbers_that_a_double_cannot_hold_and_an_argument_may_quote_any(
        Type type,
        string number,
        bool isQuoted
    )
    {
        var quoted = $"\"{number}\"";

        Assert.Equal(isQuoted ? quoted : number, JsonSerializer.Serialize(JsonElement.Parse(number), Portable));
        Assert.Equal(number, Respell(type, quoted, ValueUse.Json));
        Assert.Throws<CodecException>(() => Respell(type, quoted, ValueUse.State));
    }

    [Theory]
    [InlineData(typeof(long), "\"\"")]
    [InlineData(typeof(long), "\"1.5\"")]
    [InlineData(typeof(long), "\"9223372036854775808\"")]
    [InlineData(typeof(decimal), "\"1.2.3\"")]
    [InlineData(typeof(decimal), "\"-\"")]
    [InlineData(typeof(double), "\"1,5\"")]
    [InlineData(typeof(Urgency), "1")]
    [InlineData(typeof(Payment), """{"$type":"Payment","cents":1}""")]
    public void An_argument_that_is_no_value_of_its_type_is_refused(Type type, string json) =>
        Assert.Throws<CodecException>(() => Respell(type, json, ValueUse.Json));

    [Theory]
    [InlineData(typeof(Urgency), "0")]
    [InlineData(typeof(Urgency), "-7")]
    [InlineData(typeof(FileShare), "Read, Delete")]
    [InlineData(typeof(FileShare), "1025")]
    public void An_enum_value_without_a_name_is_a_string_that_can_be_sent_back(Type type, string text) =>
        Assert.Equal($"\"{text}\"", Respell(type, $"\"{text}\"", ValueUse.Json));

    [Fact]
    public void An_argument_may_name_its_base_class() =>
        Assert.Equal("""{"text":"a"}""", Respell(typeof(Remark), """{"$type":"Remark","text":"a"}""", ValueUse.Json));

    [Theory]
    [InlineData(typeof(DateTimeOffset), "2020-01-01T00:00:00Z", "2020-01-01T00:00:00+00:00")]
    [InlineData(typeof(DateTimeOffset), "2020-01-01T00:00:00.123456700+02:00", "2020-01-01T00:00:00.1234567+02:00")]
    [InlineData(typeof(TimeSpan), "1.02:03:04.5", "1.02:03:04.5000000")]
    [InlineData(typeof(TimeOnly), "02:03:04.000", "02:03:04")]
    [InlineData(typeof(Guid), "12345678-ABCD-0000-0000-000000000000", "12345678-abcd-0000-0000-000000000000")]
    [InlineData(typeof(byte[]), "AQID\\nBA==", "AQIDBA==")]
    public void A_stored_value_may_have_another_JSON_representation(Type type, string given, string kept) =>
        Assert.Equal($"\"{kept}\"", Respell(type, $"\"{given}\"", ValueUse.State));

    [Fact]
    public void A_stored_time_without_an_offset_does_not_get_the_offset_of_the_machine() =>
        Assert.Throws<OperationRejectedException>(() =>
            Respell(typeof(DateTimeOffset), "\"2020-01-01T00:00:00\"", ValueUse.State)
        );

    [Fact]
    public void A_stored_time_is_not_rounded()
    {
        var refusal = Assert.Throws<CodecException>(() =>
            Respell(typeof(DateTimeOffset), "\"2020-01-01T00:00:00.12345678Z\"", ValueUse.State)
        );

        Assert.StartsWith("would be changed", refusal.Message, StringComparison.Ordinal);
    }

    /// <summary>Reads and writes a value. A state is read as the check of an import reads it.</summary>
    private static string Respell(Type type, string json, ValueUse use)
    {
        var codec = Codecs.For(typeof(Order).Assembly).Of(type);
        var reader = new ValueReader(References: null, IsExact: use == ValueUse.State);
        var value = reader.Decode(codec, StoredForm.FromJson(Encoding.UTF8.GetBytes(json)), use);
        return ValueWriter.ToElement(codec, value, "The value").GetRawText();
    }
}
