/** Promise types of `bundle edit_line` and `bundle edit_xml`. They edit files and never affect guests. */
import { type AttributeRow, body, oneOf, someOf, type TypeRow, text, yesNo } from "./attribute-type.ts";

const region: AttributeRow = [body, "The part of the file that is edited."];
const builds: AttributeRow = [text, "XPath of elements to create if missing."];
const selects: AttributeRow = [text, "XPath of the element to edit."];
const paths = { build_xpath: builds, select_xpath: selects };

export const editPromiseRows = {
  build_xpath: { doc: "Creates missing XML elements.", attributes: paths },
  delete_attribute: { doc: "Deletes an XML attribute.", attributes: paths },
  delete_lines: {
    doc: "Deletes lines that match the promiser.",
    attributes: {
      delete_select: [body, "Criteria that select lines to delete."],
      not_matching: [yesNo, "Whether to delete the lines that do not match instead."],
      select_region: region,
    },
  },
  delete_text: { doc: "Deletes the text of an XML element.", attributes: paths },
  delete_tree: { doc: "Deletes an XML subtree.", attributes: paths },
  field_edits: {
    doc: "Edits fields in lines that match the promiser.",
    attributes: { edit_field: [body, "The field to edit, and how."], select_region: region },
  },
  insert_lines: {
    doc: "Inserts lines that are missing.",
    attributes: {
      expand_scalars: [yesNo, "Whether variables in an inserted file are expanded."],
      insert_select: [body, "Which of the lines are inserted."],
      insert_type: [
        oneOf("literal", "string", "file", "file_preserve_block", "preserve_block", "preserve_all_lines"),
        "Whether the promiser is the text or a file, and whether its lines stay together.",
      ],
      location: [body, "Where the lines are inserted."],
      select_region: region,
      whitespace_policy: [
        someOf("ignore_leading", "ignore_trailing", "ignore_embedded", "exact_match"),
        "Which whitespace is ignored when lines are compared.",
      ],
    },
  },
  insert_text: { doc: "Inserts text into an XML element.", attributes: paths },
  insert_tree: { doc: "Inserts an XML subtree.", attributes: paths },
  replace_patterns: {
    doc: "Replaces text that matches the promiser.",
    attributes: { replace_with: [body, "The replacement."], select_region: region },
  },
  set_attribute: {
    doc: "Sets an XML attribute.",
    attributes: { attribute_value: [text, "The value."], ...paths },
  },
  set_text: { doc: "Sets the text of an XML element.", attributes: paths },
} as const satisfies Readonly<Record<string, TypeRow>>;
