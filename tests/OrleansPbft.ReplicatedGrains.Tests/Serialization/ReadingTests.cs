using System.Runtime.Serialization;
using System.Text;
using System.Text.Json.Serialization;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Reading invents no value, and a type that relies on code which would not run is refused.</summary>
public sealed class ReadingTests
{
    private static readonly Codecs Codecs = Codecs.For(typeof(ReadingTests).Assembly);
    private static readonly ValueReader Reader = new(References: null);

    [Theory]
    [InlineData(typeof(Plain), """{"cents":5,"tags":["new"]}""")]
    [InlineData(typeof(DerivedPlain), """{"cents":5,"tags":["new"],"day":"Monday"}""")]
    [InlineData(typeof(DerivedGeneric<string>), """{"cents":5,"first":null,"second":2,"third":0.5}""")]
    [InlineData(typeof(WithBothConstructors), """{"cents":5,"note":"none"}""")]
    [InlineData(typeof(WithoutConstructors), """{"cents":5,"note":null}""")]
    public void A_missing_member_gets_the_value_that_each_new_object_has(Type type, string expected) =>
        Assert.Equal(expected, ValueWriter.ToElement(Codecs.Of(type), Read(type), "It").GetRawText());

    [Theory]
    [InlineData(typeof(WithPostage))]
    [InlineData(typeof(Checked))]
    [InlineData(typeof(Computed))]
    [InlineData(typeof(Copied))]
    [InlineData(typeof(DerivedComputed))]
    [InlineData(typeof(Renaming))]
    public void A_constructor_that_uses_its_arguments_supplies_no_default(Type type) =>
        Assert.Contains(
            $"Give {type.Name} a constructor without parameters",
            Assert.Throws<OperationRejectedException>(() => Read(type)).Message
        );

    [Fact]
    public void A_parameter_without_a_default_must_be_present() =>
        Assert.Contains(
            "lacks the member 'cents'",
            Assert.Throws<OperationRejectedException>(() => Read(typeof(DerivedPlain), "{}")).Message
        );

    [Theory]
    [InlineData(typeof(WithHook), "hook WithHook.Rebuild, which would never be called")]
    [InlineData(typeof(WithInheritedHook), "hook WithHook.Rebuild, which would never be called")]
    [InlineData(typeof(WithJsonHook), "hook IJsonOnDeserialized")]
    [InlineData(typeof(WithJsonIgnore), "cents with [JsonIgnore]")]
    [InlineData(typeof(WithIgnoreDataMember), "cents with [IgnoreDataMember]")]
    [InlineData(typeof(WithUnstoredCopy), "which nothing would initialize")]
    public void A_type_whose_declaration_would_be_ignored_is_neither_written_nor_copied_nor_read(
        Type type,
        string problem
    )
    {
        var codec = Codecs.Of(type);
        var value = Activator.CreateInstance(type, 5);
        Func<object?>[] uses =
        [
            () => ValueWriter.Encode(codec, value, ValueUse.State, "It"),
            () => ValueWriter.ToJson(codec, value, "It"),
            () => Reader.Copy(codec, value, "It"),
            () => Read(type),
        ];

        Assert.Contains(problem, codec.Problem);
        Assert.All(uses, use => Assert.Contains(problem, Assert.Throws<OperationRejectedException>(use).Message));
    }

    private static object? Read(Type type, string json = """{"cents":5}""") =>
        Reader.ReadStored(Codecs.Of(type), StoredForm.FromJson(Encoding.UTF8.GetBytes(json)), ValueUse.State, "It");

    public record Plain(int Cents)
    {
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public List<string> Tags { get; init; } = ["new"];
    }

    public sealed record DerivedPlain(int Cents, DayOfWeek? Day = DayOfWeek.Monday) : Plain(Cents);

    public record Generic<T>(int Cents, T? First);

    public sealed record DerivedGeneric<T>(int Cents, T? First = default, long Second = 2, double Third = 0.5)
        : Generic<T>(Cents, First);

    public sealed record Renaming(int Cents) : Generic<int>(Cents, Cents);

    public sealed class WithBothConstructors
    {
        public WithBothConstructors(int cents) => Note = $"{Cents = cents}";

        private WithBothConstructors() { }

        public int Cents { get; }

        public string Note { get; } = "none";
    }

    public record struct WithoutConstructors
    {
        public int Cents { get; set; }

        public string? Note { get; set; }
    }

    public sealed class WithPostage(int cents)
    {
        public int Cents { get; } = cents + 490;

        public string? Note { get; set; }
    }

    public sealed record Checked(int Cents, string? Note = null)
    {
        public int Cents { get; } = Cents > 0 ? Cents : throw new ArgumentOutOfRangeException(nameof(Cents));
    }

    public record Computed(int Cents)
    {
        public int Tax { get; } = Cents / 5;
    }

    public sealed record DerivedComputed(int Cents) : Computed(Cents);

    public sealed record Copied(int Cents)
    {
        public int Original { get; } = Cents;
    }

    public record WithHook(int Cents)
    {
        public int Tax { get; private set; }

        [OnDeserialized]
        private void Rebuild(StreamingContext context) => Tax = Cents / 5;
    }

    public sealed record WithInheritedHook(int Cents) : WithHook(Cents);

    public sealed record WithJsonHook(int Cents) : IJsonOnDeserialized
    {
        public void OnDeserialized() => ArgumentOutOfRangeException.ThrowIfNegative(Cents);
    }

    public sealed record WithJsonIgnore([property: JsonIgnore] int Cents);

    public sealed record WithIgnoreDataMember([field: IgnoreDataMember] int Cents);

    public sealed record WithUnstoredCopy(int Cents)
    {
        [field: NonSerialized]
        public int Original { get; } = Cents;
    }
}
