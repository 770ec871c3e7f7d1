using System.Xml;
using DocumentFormat.OpenXml.Packaging;
using DocumentFormat.OpenXml.Spreadsheet;

namespace OrleansPbft.ClientConsole.Tables;

/// <summary>Streams the stored values of a sheet (ECMA-376, part 1, 18.3). The workbook's shared texts wait in files.</summary>
/// <remarks>
/// Libraries that convert cells hold those texts in memory, and read an error that they do not know, or a formula
/// without a value, as an empty cell.
/// </remarks>
internal sealed partial class SheetReader(WorkbookPart book, CancellationToken cancellationToken) : IDisposable
{
    public const int MaxRows = 1 << 20;
    public const int MaxCellChars = 32_767;

    private readonly BinaryReader _texts = new(ScratchFile.Create());
    private readonly BinaryReader _offsets = new(ScratchFile.Create());
    private readonly char[] _text = new char[7 * (MaxCellChars + 1)]; // a character may be written as _x000D_
    private readonly bool _is1904 = book.Workbook?.WorkbookProperties?.Date1904?.Value == true;
    private long _textCount;

    // A library that cannot calculate stores 0 for each formula, and asks the spreadsheet to calculate.
    private readonly bool _isUncalculated = book.Workbook?.CalculationProperties?.FullCalculationOnLoad?.Value == true;

    /// <summary>Matches an escaped character of a text.</summary>
    [GeneratedRegex("_x[0-9A-Fa-f]{4}_")]
    private static partial Regex Escaped { get; }

    /// <summary>Matches what a number format shows literally, and its colours and conditions.</summary>
    [GeneratedRegex("""(?i)"[^"]*"|[\\_*].|\[(?!(h+|m+|s+)\])[^\]]*\]|General""")]
    private static partial Regex Literals { get; }

    /// <summary>Reads the cells that are not empty, in their order.</summary>
    /// <param name="onMerge">Takes each range of merged cells, with its first and last line.</param>
    public IEnumerable<(int Line, int Position, bool IsHidden, Cell Cell)> Read(
        WorksheetPart sheet,
        Action<string, int, int> onMerge
    )
    {
        StoreSharedTexts();
        var (styles, line, position, isHidden) = (ReadStyles(), 0, -1, false);
        foreach (var xml in ReadElements(sheet))
        {
            if (xml is { LocalName: "mergeCell", Depth: 2 } && xml["ref"] is { } range)
                onMerge(range, LineOf(range.Split(':')[0]), LineOf(range));
            if (xml is { LocalName: "row", Depth: 2 })
                (line, position, isHidden) = (
                    Advance(line, xml["r"] is { } row ? ParseInt(row) : null, MaxRows),
                    -1,
                    xml["hidden"] is "1" or "true"
                );
            if (xml is not { LocalName: "c", Depth: 3 })
                continue;
            var letters = xml["r"]?.TakeWhile(char.IsAsciiLetterUpper).Take(4);
            position = Advance(
                position,
                letters?.Aggregate(0, static (sum, sign) => (26 * sum) + sign - '@') - 1,
                TableFile.MaxCells - 1
            );
            if (ReadCell(xml, styles[ParseInt(xml["s"] ?? "0")]) is { Text: not null } cell)
                yield return (line, position, isHidden, cell);
        }

        int Advance(int last, int? next, int limit) =>
            (next ??= last + 1) > last && next <= limit
                ? next.Value
                : throw new InvalidDataException(
                    $"The cells after row {line} are out of order, or beyond the end of a sheet."
                );
    }

    public void Dispose()
    {
        _texts.Dispose();
        _offsets.Dispose();
    }

    private static int ParseInt(string text) => int.Parse(text, NumberStyles.None, CultureInfo.InvariantCulture);

    private static int LineOf(string cell) =>
        ParseInt(cell[(cell.AsSpan().LastIndexOfAnyExceptInRange('0', '9') + 1)..]);

    /// <summary>Reduces a number format to its kind, and to "%" or the zeros that it adds to a number.</summary>
    private static (CellKind Kind, string Code) Classify(uint id, string? format) =>
        (id, Literals.Replace(format ?? "", "").ToLowerInvariant()) switch
        {
            (9 or 10, "") => (CellKind.Number, "%"),
            (>= 18 and <= 21 or 32 or 33 or >= 45 and <= 47, "") => (CellKind.Time, ""),
            (>= 14 and <= 22 or >= 27 and <= 36 or >= 50 and <= 58, "") => (CellKind.Date, ""),
            (_, var code) when code.AsSpan().ContainsAny('y', 'd') => (CellKind.Date, ""),
            (_, var code) when code.AsSpan().ContainsAny('h', 's') => (CellKind.Time, ""),
            (_, var code) when code.Contains('m', StringComparison.Ordinal) => (CellKind.Date, ""),
            (_, var code) => (
                CellKind.Number,
                code.Contains('%', StringComparison.Ordinal) ? "%"
                : code.Trim('0') is "" ? code
                : ""
            ),
        };

    private List<(CellKind Kind, string Code)> ReadStyles()
    {
        var styles = book.WorkbookStylesPart?.Stylesheet;
        var formats = (styles?.NumberingFormats?.Elements<NumberingFormat>() ?? []).ToLookup(
            static one => one.NumberFormatId?.Value,
            static one => one.FormatCode?.Value
        );
        var ids = (styles?.CellFormats?.Elements<CellFormat>() ?? []).Select(static one =>
            one.NumberFormatId?.Value ?? 0
        );
        return [.. ids.DefaultIfEmpty().Select(id => Classify(id, formats[id].FirstOrDefault()))];
    }

    private IEnumerable<XmlReader> ReadElements(OpenXmlPart part)
    {
        using var xml = XmlReader.Create(part.GetStream(FileMode.Open, FileAccess.Read), new() { CloseInput = true });
        while (xml.Read())
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (xml.NodeType == XmlNodeType.Element)
                yield return xml;
        }
    }

    private void StoreSharedTexts()
    {
        var (texts, offsets) = (new BinaryWriter(_texts.BaseStream), new BinaryWriter(_offsets.BaseStream));
        foreach (
            var xml in book.SharedStringTablePart is { } part
                ? ReadElements(part).Where(static xml => xml.LocalName is "si")
                : []
        )
        {
            offsets.Write(_texts.BaseStream.Position);
            texts.Write(ReadValue(xml, out _) ?? "");
            _textCount++;
        }
    }

    private string ReadSharedText(int index)
    {
        _offsets.BaseStream.Position =
            index < _textCount
                ? (long)index * sizeof(long)
                : throw new InvalidDataException("A cell's text is missing.");
        _texts.BaseStream.Position = _offsets.ReadInt64();
        return _texts.ReadString();
    }

    private Cell ReadCell(XmlReader xml, (CellKind Kind, string Code) style) =>
        (xml["t"], ReadValue(xml, out var hasFormula)) switch
        {
            ("str" or "inlineStr", { } text) when !(hasFormula && _isUncalculated) => Cell.Of(text),
            (_, var value) when hasFormula && (_isUncalculated || value is null or "") => new(
                "a formula without a stored value",
                Kind: CellKind.Error
            ),
            (_, null or "") => default,
            ("s", var index) => Cell.Of(ReadSharedText(ParseInt(index))),
            ("b", var bit) => new(XmlConvert.ToBoolean(bit) ? "TRUE" : "FALSE", Kind: CellKind.Boolean),
            ("d", var date) => new(date, Kind: CellKind.Date),
            (null or "n", var number) => ToCell(number, style.Kind, style.Code),
            (_, var error) => new(error, Kind: CellKind.Error),
        };

    private Cell ToCell(string stored, CellKind kind, string code)
    {
        var (number, invariant) = (XmlConvert.ToDouble(stored), CultureInfo.InvariantCulture);
        if (kind == CellKind.Number)
        {
            // Excel stores 1.1 as 1.1000000000000001, which is the same double. Other programs store long integers whole.
            var text =
                stored.AsSpan().TrimStart('-').ContainsAnyExceptInRange('0', '9') ? number.ToString(invariant)
                : stored[0] == '-' ? stored
                : stored.PadLeft(code.Length, '0');
            return code is "%" && Math.Abs(number) < 1e15
                ? new(
                    (100 * decimal.Parse(text, NumberStyles.Float, invariant)).ToString(
                        "0.############################",
                        invariant
                    ) + code,
                    Kind: kind
                )
                : new(text, Kind: kind);
        }

        // Spreadsheets disagree about the days before March 1900, and show no time finer than milliseconds.
        var days = number + (_is1904 && kind == CellKind.Date ? 1462 : 0);
        if (!(Math.Abs(days) < DateTime.MaxValue.ToOADate()) || (kind == CellKind.Date && days < 61))
            return new($"the day {stored}, which is not from March 1900 to 9999", Kind: CellKind.Error);
        var time = TimeSpan.FromMilliseconds((long)Math.Round(days * TimeSpan.MillisecondsPerDay));
        var pattern = time.Ticks % TimeSpan.TicksPerDay == 0 ? "yyyy-MM-dd" : "yyyy-MM-ddTHH:mm:ss.FFF";
        return new(
            kind == CellKind.Time ? $"{time}" : (DateTime.FromOADate(0) + time).ToString(pattern, invariant),
            Kind: kind
        );
    }

    /// <summary>Joins the parts of a cell's value or of a shared text, without phonetic hints; null if it has none.</summary>
    private string? ReadValue(XmlReader xml, out bool hasFormula)
    {
        var (depth, length, hasValue, isValue, isHint) = (xml.Depth, 0, false, false, false);
        hasFormula = false;
        for (var hasContent = !xml.IsEmptyElement; hasContent && xml.Read() && xml.Depth > depth; )
        {
            if (xml.NodeType is XmlNodeType.Element or XmlNodeType.EndElement)
            {
                var isOpen = xml.NodeType == XmlNodeType.Element;
                isHint = xml.LocalName is "rPh" ? isOpen && !xml.IsEmptyElement : isHint;
                hasValue |= isValue = isOpen && !isHint && xml.LocalName is "v" or "t";
                isValue &= !xml.IsEmptyElement;
                hasFormula |= xml.LocalName is "f";
            }
            else if (isValue && xml.NodeType != XmlNodeType.Comment)
            {
                while (
                    length < _text.Length - 1
                    && xml.ReadValueChunk(_text, length, _text.Length - length) is > 0 and var count
                )
                    length += count;
            }
        }

        var text = Escaped.Replace(new(_text, 0, length), static code =>
            $"{(char)Convert.ToUInt16(code.Value[2..^1], 16)}"
        );
        return text.Length > MaxCellChars
                ? throw new InvalidDataException($"A cell has more than {MaxCellChars:N0} characters.")
            : hasValue ? text
            : null;
    }
}
